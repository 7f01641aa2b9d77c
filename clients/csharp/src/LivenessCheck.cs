using System;

namespace Ticketing
{
    /// <summary>Detects that a session's server has gone silent. Receiving any data counts as a sign of life.</summary>
    internal sealed class LivenessCheck
    {
        private readonly Session session;
        private readonly object gate;
        private readonly Action<TimeSpan> silentSince;
        private readonly Alarm sweeper;
        private bool isSweeping;

        /// <summary>
        /// When the session started waiting for the answer to a release, renewal, withdrawal or probe. Out of date if data has
        /// been received since then.
        /// </summary>
        private TimeSpan askedAt;

        /// <param name="session">The session.</param>
        /// <param name="gate">The session's lock.</param>
        /// <param name="silentSince">Called with the start of the silence when the server has been silent for too long.</param>
        internal LivenessCheck(Session session, object gate, Action<TimeSpan> silentSince)
        {
            this.session = session;
            this.gate = gate;
            this.silentSince = silentSince;
            sweeper = new Alarm(Sweep);
        }

        /// <summary>
        /// Records that a release, renewal, withdrawal or probe is being sent, which should be answered promptly. The caller must
        /// hold the session's mutex.
        /// </summary>
        internal void Asked(TimeSpan now)
        {
            if (session.ReceivedAt >= askedAt)
            {
                askedAt = now;
                SweepAfter(Limits.Silence);
            }
        }

        /// <summary>
        /// Starts a liveness check, which runs the action if the session is still silent after a short delay. The delay lets the
        /// reader catch up in case this process was paused.
        /// </summary>
        internal void Start(TimeSpan since, Action action) => new Alarm(() =>
        {
            if (!session.HasEnded && session.IsSilentSince(since))
            {
                action();
            }
        }).Set(Limits.LivenessCheck);

        /// <summary>Stops the timer. Call this after the session has ended.</summary>
        internal void End() => sweeper.Dispose();

        private void SweepAfter(TimeSpan time)
        {
            if (!isSweeping)
            {
                isSweeping = true;
                sweeper.Set(time);
            }
        }

        /// <summary>
        /// Returns the time from which the server's silence counts, or <c>null</c> if it owes no prompt answer. Other data restarts
        /// the count instead of ending it, because retries prefer other sessions and so there may be no later request.
        /// </summary>
        private TimeSpan? SilenceStart()
        {
            TimeSpan receivedAt = session.ReceivedAt;
            if (session.AwaitsProbeSentBy(receivedAt))
            {
                return receivedAt;
            }

            if (askedAt > receivedAt)
            {
                return askedAt;
            }

            return session.OwesPromptAnswer() ? receivedAt + Limits.SlowReplyGrace : (TimeSpan?)null;
        }

        private void Sweep()
        {
            TimeSpan since;
            lock (gate)
            {
                isSweeping = false;
                if (session.HasEnded || !(SilenceStart() is TimeSpan start))
                {
                    return;
                }

                since = start;
                TimeSpan left = since + Limits.Silence - Clock.Now;
                if (left > TimeSpan.Zero)
                {
                    // Sweep again in time for a request that is sent in the meantime.
                    SweepAfter(left < Limits.Silence ? left : Limits.Silence);
                    return;
                }

                // Keep watching, because other data may satisfy the liveness check while the request stays unanswered.
                SweepAfter(Limits.Silence);
            }

            Start(since, () => silentSince(since));
        }
    }
}
