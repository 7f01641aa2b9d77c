using System;

namespace Ticketing.DistributedLock
{
    /// <summary>
    /// Turns lock names into keys. An invalid name throws <c>ArgumentException</c>, as in other DistributedLock providers.
    /// </summary>
    internal static class LockNames
    {
        internal static string Key(string name)
        {
            try
            {
                return Broker.KeyForName(name);
            }
            catch (InvalidInputException invalid)
            {
                throw new ArgumentException(invalid.Message, nameof(name), invalid.InnerException);
            }
        }
    }
}
