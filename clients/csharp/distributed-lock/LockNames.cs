using System;

namespace Ticketing.DistributedLock
{
    /// <summary>Turns names into keys, and refuses a bad name with the exception that other providers throw.</summary>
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
