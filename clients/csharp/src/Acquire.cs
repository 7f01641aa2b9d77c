using System;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Runs one acquire call, including its retries. If an unanswered attempt may have reached the server, it is retried only
    /// after the server has confirmed its withdrawal.
    /// </summary>
    internal sealed class Acquire
    {
        private readonly Router router;
        private readonly Releaser releaser;
        private readonly byte[][] keys;
        private readonly AcquireOptions options;
        private readonly CancellationToken closing;
        private readonly CancellationToken caller;
        private readonly TimeSpan deadline;
        private readonly long number;
        private readonly Bell bell = new Bell();
        private readonly LongWait? longWait;
        private readonly SemaphoreSlim permits;
        private volatile bool wasUsable;
        private Pauses retryPauses = new Pauses(Limits.RetryPauseMin, Limits.RetryPauseMax);

        /// <summary>When the next attempt is due; <c>null</c> for the first.</summary>
        private TimeSpan? dueAt;

        /// <summary>
        /// The last reply, if it was a refusal that is retried: Moved, NoLeader, NotActive, or Busy in answer to a long wait's
        /// retry.
        /// </summary>
        private Reply? refusal;

        /// <summary>
        /// The error message if the last attempt was lost because its connection went silent, otherwise <c>null</c>.
        /// </summary>
        private string? silence;

        /// <summary>
        /// When this call first sent a request, in microseconds. Retries send this time as a queue position hint, to keep their
        /// place. It is 0 before the first send, and stays 0 if the wait is 0.
        /// </summary>
        private long first;

        /// <param name="router">Selects the sessions.</param>
        /// <param name="releaser">Withdraws the request and releases grants that no caller gets.</param>
        /// <param name="warning">Warns if a long wait cannot get into any server's queue.</param>
        /// <param name="permits">Limits the pending acquires. The caller has taken one permit, which this object returns.</param>
        /// <param name="keys">The checked keys.</param>
        /// <param name="options">The call's wait, lease and budget.</param>
        /// <param name="closing">Cancelled when the broker closes.</param>
        /// <param name="caller">Cancelled by the caller.</param>
        internal Acquire(
            Router router,
            Releaser releaser,
            WaitWarning warning,
            SemaphoreSlim permits,
            byte[][] keys,
            AcquireOptions options,
            CancellationToken closing,
            CancellationToken caller)
        {
            this.router = router;
            this.releaser = releaser;
            this.permits = permits;
            this.keys = keys;
            this.options = options;
            this.closing = closing;
            this.caller = caller;

            number = router.Line.NextNumber();
            deadline = Clock.Now
                + (options.WaitSeconds == 0 ? Limits.Immediate : TimeSpan.FromSeconds(options.WaitSeconds));
            longWait = options.IsLongWait ? new LongWait(router, bell, warning, keys[0], deadline) : null;
        }

        /// <summary>
        /// The long hold that renews the granted lease, or <c>null</c> if there is no grant or the options don't ask for a hold.
        /// </summary>
        internal LongHold? Hold { get; private set; }

        private bool IsInterrupted => closing.IsCancellationRequested || caller.IsCancellationRequested;

        /// <summary>
        /// Makes attempts until the lock is granted or the call fails. The waiting is done here rather than in helpers, because
        /// each further async method would cost an allocation per call.
        /// </summary>
        internal async Task<Grant> Run()
        {
            using CancellationTokenRegistration whenClosing = bell.RingOn(closing);
            using CancellationTokenRegistration whenCancelled = bell.RingOn(caller);

            try
            {
                for (;;)
                {
                    ThrowIfOver();
                    var attempt = new Attempt(this);
                    longWait?.Begin(attempt);
                    attempt.Begin(dueAt);

                    while (TimeToWait(attempt) is { } left)
                    {
                        // Recompute the time after each wake-up, because an attempt's deadline changes once it is sent.
                        await bell.Wait(left);
                    }

                    if (Conclude(attempt) is { } grant)
                    {
                        return options.HoldMax == TimeSpan.Zero
                            ? CheckGrant(grant, grant.ValidBefore() - Clock.Now)
                            : await BeginHold(grant);
                    }
                }
            }
            finally
            {
                bell.Dispose();
                longWait?.Dispose();
                permits.Release();
            }
        }

        /// <summary>
        /// Returns how much longer to wait for the attempt, or <c>null</c> once it has ended. Abandons the attempt if the call is
        /// interrupted or out of time.
        /// </summary>
        private TimeSpan? TimeToWait(Attempt attempt)
        {
            while (attempt.Result is null)
            {
                TimeSpan left = (attempt.IsQueued ? deadline : attempt.GraceEnd) - Clock.Now;
                bool endsEarly = IsInterrupted || longWait?.IsRefused == true;
                if (left > TimeSpan.Zero && !endsEarly)
                {
                    return left;
                }

                if (attempt.Cancel())
                {
                    attempt.LeaveLine();
                    // Run() calls ThrowIfOver() next, which throws the appropriate error.
                    attempt.EndWait(End.Unsent);
                }
                else if (endsEarly || Clock.Now >= attempt.GraceEnd)
                {
                    GiveUp(attempt);
                }
            }

            return null;
        }

        /// <summary>
        /// Handles a finished attempt: returns its grant, returns <c>null</c> for a retry, or throws if the call has failed.
        /// </summary>
        private Grant? Conclude(Attempt attempt)
        {
            if (attempt.Result == End.Unsent)
            {
                silence = attempt.IsLost ? attempt.Session.Silence : silence;
                dueAt = Clock.Now;
                return null;
            }

            if (attempt.Result == End.Lost)
            {
                throw Unanswered();
            }

            if (attempt.Answer.IsGrant)
            {
                return attempt.GrantOf(attempt.Answer);
            }

            dueAt = attempt.AnsweredAt + HandleRefusal(attempt);
            longWait?.Answered(attempt, attempt.Answer, attempt.AnsweredAt);
            return null;
        }

        /// <summary>Ends the wait for the answer and withdraws the request. A late grant is released.</summary>
        private void GiveUp(Attempt attempt)
        {
            if (!attempt.EndWait(End.Lost))
            {
                // The attempt has ended in the meantime.
                return;
            }

            // If the session has ended, this withdrawal is never sent, but it keeps a closing broker waiting until WithdrawLost()
            // has begun on the session's thread.
            Session session = attempt.Session;
            releaser.Withdraw(attempt, session);

            if (Clock.Now >= attempt.GraceEnd)
            {
                session.AbortIfSilent(attempt.SentAt);
            }
        }

        /// <summary>
        /// Withdraws an attempt whose session has ended. If the call is still running, it waits until
        /// <see cref="Attempt.GraceEnd"/> at most for a server to confirm the withdrawal. If that time has already passed, as
        /// after a pause, the withdrawal gets time of its own, which a closing broker waits for.
        /// </summary>
        private async Task WithdrawLost(Attempt attempt)
        {
            bool isAwaited = attempt.Result is null && Clock.Now < attempt.GraceEnd;
            if (isAwaited)
            {
                longWait?.Lost(attempt);
            }

            TimeSpan end = isAwaited ? attempt.GraceEnd : Clock.Now + Limits.ReleaseWindow;
            bool isConfirmed = await releaser.WithdrawLost(attempt, attempt.Session.Nonce, end, longWait?.Ended ?? default);
            attempt.EndWait(isAwaited && isConfirmed ? End.Unsent : End.Lost);
        }

        /// <summary>
        /// Returns the error for a call that ends without a usable answer although its request may have reached the server.
        /// </summary>
        private Exception Unanswered() =>
            caller.IsCancellationRequested && !closing.IsCancellationRequested
                ? (Exception)new OperationCanceledException("the acquire was cancelled", caller)
                : new IndeterminateException();

        /// <summary>
        /// Starts a long hold by renewing the lease once. Returns the grant if the server confirms the renewal and enough of the
        /// lease is left. Otherwise releases the lock and throws.
        /// </summary>
        private async Task<Grant> BeginHold(Grant grant)
        {
            var hold = new LongHold(router, keys, grant, options);
            TicketingException failure;

            try
            {
                ReleaseOutcome? outcome;
                using (closing.Register(hold.Stop))
                using (caller.Register(hold.Stop))
                {
                    outcome = await hold.Confirm();
                }

                // The cancellation callbacks are unregistered by now, so they cannot stop a hold that the caller receives.
                if (outcome != null)
                {
                    Hold = hold;
                    return CheckGrant(grant, outcome == ReleaseOutcome.Released ? hold.Remaining : TimeSpan.Zero);
                }

                failure = new IndeterminateException();
            }
            catch (RejectedException)
            {
                failure = new HoldRefusedException();
            }

            releaser.ReleaseInBackground(keys, grant);
            throw IsInterrupted ? Unanswered() : failure;
        }

        private Grant CheckGrant(Grant grant, TimeSpan left)
        {
            if (Grant.IsEnough(left, options.Budget) && !IsInterrupted)
            {
                return grant;
            }

            releaser.ReleaseInBackground(keys, grant);
            throw IsInterrupted ? Unanswered() : new InsufficientLeaseException(options.Budget);
        }

        /// <summary>Returns the pause before the next attempt. Throws if the answer ends the call.</summary>
        private TimeSpan HandleRefusal(Attempt attempt)
        {
            Reply reply = attempt.Answer;
            silence = null;
            if (reply.IsNotLeader || (reply.Op == ReplyOp.Busy && options.IsLongWait && attempt.IsResent))
            {
                refusal = reply;
                return retryPauses.Next();
            }

            switch (reply.Op)
            {
                case ReplyOp.TimedOut when options.IsLongWait:
                    refusal = null;
                    retryPauses = new Pauses(Limits.RetryPauseMin, Limits.RetryPauseMax);
                    return TimeSpan.Zero;
                case ReplyOp.TimedOut:
                    throw new LockTimeoutException(keys);
                case ReplyOp.Busy:
                    throw new BusyException(keys);
                default:
                    throw new RejectedException(reply.Detail, keys);
            }
        }

        /// <summary>
        /// Throws if the broker is closing, or the call is cancelled, unauthorized or out of time. Called before each attempt.
        /// </summary>
        private void ThrowIfOver()
        {
            if (closing.IsCancellationRequested)
            {
                throw new ClosedException();
            }

            caller.ThrowIfCancellationRequested();
            if (longWait?.IsRefused == true)
            {
                throw router.Unauthorized();
            }

            if (Clock.Now >= deadline)
            {
                throw WaitEnded();
            }
        }

        private TicketingException WaitEnded()
        {
            if (silence != null)
            {
                return new NotConnectedException(silence);
            }

            if (wasUsable && refusal is null)
            {
                return new LockTimeoutException(keys);
            }

            if (refusal is { Op: ReplyOp.Busy })
            {
                return new BusyException(keys);
            }

            // If no connection is usable, the last refusal is stale, and reporting it would hide the connection problem.
            bool answerCounts = refusal != null && router.AnyUsable;
            if (!answerCounts && router.Refused)
            {
                return router.Unauthorized();
            }

            if (refusal is { Op: ReplyOp.Moved } moved && moved.Detail != Reply.NoSlot && router.Unreachable(moved.Detail) is { } reason)
            {
                return new NotConnectedException(reason);
            }

            return answerCounts ? (TicketingException)new NoLeaderException() : router.NotConnected();
        }

        /// <summary>
        /// One request sent for an acquire call. If its grant arrives after the call has stopped waiting, the lock is released.
        /// </summary>
        private sealed class Attempt : Request
        {
            private const int Pending = -1;

            private readonly Acquire acquire;
            private int result = Pending;
            private volatile byte waitSent;
            private volatile Session? session;
            private volatile Line.Place? place;

            internal Attempt(Acquire acquire)
                : base(Protocol.AcquireKind(acquire.keys), acquire.keys)
            {
                this.acquire = acquire;
            }

            /// <summary>The session to which this attempt was submitted.</summary>
            internal Session Session => session ?? throw new InvalidOperationException("the request was not sent");

            internal TimeSpan AnsweredAt { get; private set; }

            /// <summary>How this attempt ended for the call, or <c>null</c> while the call is still waiting for it.</summary>
            internal End? Result => Volatile.Read(ref result) is var end && end != Pending ? (End)end : (End?)null;

            /// <summary>The server's reply. Valid once <see cref="Result"/> is <see cref="End.Answered"/>.</summary>
            internal Reply Answer { get; private set; }

            /// <summary>Whether the call had sent a request before this one.</summary>
            internal bool IsResent { get; private set; }

            internal TimeSpan GraceEnd =>
                (acquire.options.IsLongWait ? acquire.deadline : SentAt + TimeSpan.FromSeconds(waitSent)) + Limits.AnswerGrace;

            /// <summary>
            /// Sends this attempt as soon as it is due and a session is usable. The due time is <c>null</c> for a call's first
            /// attempt.
            /// </summary>
            internal void Begin(TimeSpan? dueAt)
            {
                Line line = acquire.router.Line;
                if (dueAt is { } time)
                {
                    place = line.Rejoin(acquire.number, time, SendOver);
                }
                else if (line.Bypass is { } free)
                {
                    SendOver(free);
                }
                else
                {
                    place = line.Join(acquire.number, SendOver);
                }
            }

            internal void LeaveLine()
            {
                if (place is { } taken)
                {
                    acquire.router.Line.Leave(taken);
                }
            }

            internal override void HandBack()
            {
                if (IsQueued)
                {
                    Begin(Clock.Now);
                }
            }

            internal override Request? MakeNote() => acquire.first == 0 ? null : acquire.router.Notes.Make(acquire.first);

            /// <summary>
            /// Encodes the request with the remaining wait, rounded up to whole seconds and clamped to 1–255 s. A wait of 0 means
            /// a single try without queueing, so 0 is sent only if the caller asked for it.
            /// </summary>
            internal override int Frame(Span<byte> room, TimeSpan now)
            {
                if (acquire.options.WaitSeconds != 0)
                {
                    waitSent = (byte)Math.Clamp(Math.Ceiling((acquire.deadline - now).TotalSeconds), 1, Limits.WaitSecondsMax);
                    IsResent = acquire.first != 0;
                    acquire.first = acquire.first == 0 ? acquire.router.Notes.First(now) : acquire.first;
                }

                return Protocol.Acquire(room, Id, waitSent, acquire.options.LeaseSeconds, Keys);
            }

            internal Grant GrantOf(Reply reply)
            {
                TimeSpan leaseEnd = DecidedAfter + TimeSpan.FromSeconds(acquire.options.LeaseSeconds);
                return new Grant(reply.Token, AnsweredAt, leaseEnd, Session.WallClock, DecidedWallLead);
            }

            /// <summary>Ends the call's wait for this attempt. Returns false if that wait had already ended.</summary>
            internal bool EndWait(End end)
            {
                bool isFirst = Interlocked.CompareExchange(ref result, (int)end, Pending) == Pending;
                acquire.bell.Ring();
                return isFirst;
            }

            protected override void Ended(End end, Reply reply)
            {
                AnsweredAt = Session.ReceivedAt;
                Answer = reply;
                if (end == End.Lost)
                {
                    _ = Loop.Shared.Run(() => acquire.WithdrawLost(this));
                }
                else if (!EndWait(end) && reply.IsGrant)
                {
                    acquire.releaser.ReleaseInBackground(Keys, GrantOf(reply));
                }
            }

            private void SendOver(Session chosen)
            {
                session = chosen;
                acquire.wasUsable = true;
                chosen.Submit(this);
            }
        }
    }
}
