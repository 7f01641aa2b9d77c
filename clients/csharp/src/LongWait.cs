using System;
using System.Threading;

namespace Ticketing
{
    /// <summary>Keeps a long wait from trying in vain for days: with a refused token, or with a withdrawal that has no caller.</summary>
    internal sealed class LongWait : IDisposable
    {
        private readonly CancellationTokenSource ended = new CancellationTokenSource();
        private readonly Router router;
        private readonly Bell bell;
        private readonly Alarm alarm;
        private volatile bool isRefused;

        /// <param name="router">Knows whether the token is refused.</param>
        /// <param name="bell">Wakes the call if it is.</param>
        internal LongWait(Router router, Bell bell)
        {
            this.router = router;
            this.bell = bell;
            alarm = new Alarm(CheckToken);
            alarm.Set(Limits.TokenCheckPause);
        }

        /// <summary>Whether a check has found the token refused, and no connection usable.</summary>
        internal bool IsRefused => isRefused;

        /// <summary>Cancelled when the call has ended.</summary>
        internal CancellationToken Ended => ended.Token;

        public void Dispose()
        {
            alarm.Dispose();
            ended.Cancel();
        }

        private void CheckToken()
        {
            isRefused = router.Refused && !router.AnyUsable;
            if (isRefused)
            {
                bell.Ring();
            }
            else
            {
                alarm.Set(Limits.TokenCheckPause);
            }
        }
    }
}
