using System;
using System.ComponentModel;
using System.Diagnostics;
using System.IO;
using System.Runtime.InteropServices;
using System.Text;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing.Testing
{
    /// <summary>
    /// A running <c>ticketing-server dev</c> process. Its output is read continuously, so that the server doesn't block on a full
    /// pipe. The readers have dedicated threads, because test constructors may block the whole thread pool.
    /// </summary>
    internal sealed class ServerProcess
    {
        private const string Prefix = "TICKETING_URL=";
        private const int StopTimeMillisecondsMax = 5000;

        /// <summary>
        /// How long to wait for the rest of standard error after the server exits. A child process may keep that pipe open.
        /// </summary>
        private const int LastOutputTimeMillisecondsMax = 1000;

        private const int LogSizeCharsMax = 16_384;
        private const int SigTerm = 15;

        private readonly string program;
        private readonly Process process;
        private readonly TaskCompletionSource<string?> firstLine = new TaskCompletionSource<string?>();

        /// <summary>The most recent part of the server's standard error.</summary>
        private readonly StringBuilder log = new StringBuilder();

        private readonly Thread logReader;

        internal ServerProcess(TicketingServerOptions options)
        {
            program = options.Program;
            try
            {
                process = Process.Start(new ProcessStartInfo(program, options.Arguments())
                {
                    CreateNoWindow = true,
                    RedirectStandardInput = true,
                    RedirectStandardOutput = true,
                    RedirectStandardError = true,
                    StandardOutputEncoding = Encoding.UTF8,
                    StandardErrorEncoding = Encoding.UTF8,
                })!;
            }
            catch (Win32Exception cause)
            {
                throw new InvalidOperationException(
                    $"cannot run {program}; install it with `cargo install --locked --path crates/server` in a clone of Ticketing, "
                    + "or set its path in TicketingServerOptions.Program",
                    cause);
            }

            InBackground(process.StandardOutput, ReadOutput);
            logReader = InBackground(process.StandardError, ReadLog);
        }

        /// <summary>
        /// Waits for the server to print its URL, and returns it. If no URL arrives in time, stops the server and throws.
        /// </summary>
        internal string AwaitUrl(TimeSpan timeout)
        {
            bool isInTime = firstLine.Task.Wait(timeout);
            if (isInTime && firstLine.Task.Result is { } line && line.StartsWith(Prefix, StringComparison.Ordinal))
            {
                return line.Substring(Prefix.Length);
            }

            Stop();
            logReader.Join(LastOutputTimeMillisecondsMax);

            string fault = isInTime ? "printed no TICKETING_URL" : $"was not ready within {timeout.TotalSeconds} s";
            lock (log)
            {
                throw new InvalidOperationException($"`{program} dev` {fault}; its standard error:\n{log.ToString().Trim()}");
            }
        }

        /// <summary>Stops the server and waits for it to exit. Call this only once.</summary>
        internal void Stop()
        {
            using (process)
            {
                process.StandardInput.BaseStream.Close();
                if (!OperatingSystem.IsWindows() && !process.HasExited)
                {
                    _ = Signal(process.Id, SigTerm);
                }

                if (!process.WaitForExit(StopTimeMillisecondsMax))
                {
                    process.Kill();
                    process.WaitForExit();
                }
            }
        }

        [DllImport("libc", EntryPoint = "kill")]
        private static extern int Signal(int processId, int signal);

        private static Thread InBackground(StreamReader pipe, Action<StreamReader> read)
        {
            var thread = new Thread(() =>
            {
                try
                {
                    using (pipe)
                    {
                        read(pipe);
                    }
                }
                catch (IOException)
                {
                    // An unhandled exception on this thread would crash the whole test run.
                }
            });

            thread.IsBackground = true;
            thread.Start();
            return thread;
        }

        private void ReadOutput(StreamReader output)
        {
            firstLine.SetResult(output.ReadLine());
            output.BaseStream.CopyTo(Stream.Null);
        }

        private void ReadLog(StreamReader errors)
        {
            var chunk = new char[LogSizeCharsMax];
            for (int next = errors.Read(chunk); next > 0; next = errors.Read(chunk))
            {
                lock (log)
                {
                    log.Append(chunk, 0, next).Remove(0, Math.Max(0, log.Length - LogSizeCharsMax));
                }
            }
        }
    }
}
