using System;
using System.Runtime.ConstrainedExecution;

namespace Ticketing
{
    /// <summary>
    /// Closes a broker when it is garbage-collected, because its connection threads would otherwise run forever. Only the broker
    /// may refer to this object. Critical finalizers run after ordinary ones, so tickets that are collected with the broker start
    /// their releases first.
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
                // Closing now would abandon an unconfirmed release, so check again at a later garbage collection.
                GC.ReRegisterForFinalize(this);
            }
        }

        internal void Stop() => GC.SuppressFinalize(this);
    }
}
