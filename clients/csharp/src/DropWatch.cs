using System;
using System.Runtime.ConstrainedExecution;

namespace Ticketing
{
    /// <summary>
    /// Closes a broker that the program has dropped, because the threads of its connections would otherwise run for good. Only
    /// the broker may refer to this object. Its finalizer is a critical one, so the tickets that are collected together with
    /// the broker begin their releases first.
    /// </summary>
    internal sealed class DropWatch : CriticalFinalizerObject
    {
        private readonly Broker broker;

        internal DropWatch(Broker broker)
        {
            this.broker = broker;
        }

        ~DropWatch()
        {
            if (broker.IsIdle)
            {
                _ = broker.CloseAsync();
            }
            else
            {
                // Closing would give up a release that no server has confirmed yet, so a later collection looks again.
                GC.ReRegisterForFinalize(this);
            }
        }

        internal void Stop() => GC.SuppressFinalize(this);
    }
}
