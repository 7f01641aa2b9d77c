// The signatures of DistributedLock that the adapter implements.

using System;
using System.Threading;
using System.Threading.Tasks;

namespace Medallion.Threading
{
    public interface IDistributedLockProvider
    {
        IDistributedLock CreateLock(string name);
    }

    public interface IDistributedLock
    {
        string Name { get; }

        IDistributedSynchronizationHandle Acquire(TimeSpan? timeout = null, CancellationToken cancellationToken = default);

        ValueTask<IDistributedSynchronizationHandle> AcquireAsync(TimeSpan? timeout = null, CancellationToken cancellationToken = default);

        IDistributedSynchronizationHandle? TryAcquire(TimeSpan timeout = default, CancellationToken cancellationToken = default);

        ValueTask<IDistributedSynchronizationHandle?> TryAcquireAsync(TimeSpan timeout = default, CancellationToken cancellationToken = default);
    }

    public interface IDistributedSynchronizationHandle : IDisposable, IAsyncDisposable
    {
        CancellationToken HandleLostToken { get; }
    }
}
