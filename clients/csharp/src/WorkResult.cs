using System;
using System.Reflection;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>Runs work that has a result in a block that returns none.</summary>
    internal static class WorkResult
    {
        /// <summary>Passes the work to <paramref name="block"/>, and returns the work's result once the block has succeeded.</summary>
        internal static async Task<T> Of<TTicket, T>(Func<TTicket, Task<T>> work, Func<Func<TTicket, Task>, Task> block)
        {
            T result = default!;
            await block(async ticket =>
            {
                result = await work(ticket).ConfigureAwait(false);

                // A result that is itself a task is unfinished work, which needs the lock too. Its failure stays in that task,
                // because work such as Task.WhenAny returns a failed task on purpose.
                if (TaskOf(ref result) is { } rest)
                {
                    await Task.WhenAny(rest).ConfigureAwait(false);
                }
            }).ConfigureAwait(false);

            return result;
        }

        /// <summary>
        /// Returns the result as a task, or <c>null</c> if it isn't one. A <see cref="ValueTask"/> may only be awaited once, so it
        /// is replaced with a copy that the caller can still await.
        /// </summary>
        private static Task? TaskOf<T>(ref T result)
        {
            if (result is ValueTask plain)
            {
                Task task = plain.AsTask();
                result = (T)(object)new ValueTask(task);
                return task;
            }

            if (result?.GetType() is { IsGenericType: true } type && type.GetGenericTypeDefinition() == typeof(ValueTask<>))
            {
                result = (T)Call(result, typeof(ValueTask<>).GetMethod(nameof(ValueTask<T>.Preserve))!);
                return (Task)Call(result, typeof(ValueTask<>).GetMethod(nameof(ValueTask<T>.AsTask))!);
            }

            return result as Task;
        }

        /// <summary>Calls a method of the target's generic type definition, in a way that survives trimming.</summary>
        private static object Call(object target, MethodInfo definition) =>
            ((MethodInfo)target.GetType().GetMemberWithSameMetadataDefinitionAs(definition)).Invoke(target, null)!;
    }
}
