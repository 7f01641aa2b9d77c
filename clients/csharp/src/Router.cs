using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Selects the session for requests: the known leader's, otherwise the same one for as long as it serves. So requests
    /// arrive in the order in which they were made.
    /// </summary>
    internal sealed class Router
    {
        /// <summary>Connections to a single server. If one breaks, the other still serves.</summary>
        private const int SingleConnectionCount = 2;

        private readonly Connection[] connections;
        private readonly Events? events;
        private readonly object gate = new object();
        private readonly Slots slots;
        private byte leader = Reply.NoSlot;

        /// <summary>The slot in the last <c>M</c> or <c>L</c>. Unlike the leader, it is kept when its connection fails.</summary>
        private volatile byte lastNamed = Reply.NoSlot;

        /// <summary>Takes the requests; <c>null</c> if no connection is usable. Written under the lock.</summary>
        private volatile Connection? current;

        /// <summary>The leader's connection until it takes over with the next request. Written under the lock.</summary>
        private volatile Connection? successor;

        private volatile bool refused;
        private volatile bool closed;
        private volatile Connection lastFailed;
        private volatile TaskCompletionSource<bool> change = NewChange();

        internal Router(Settings settings, Events? events)
        {
            this.events = events;
            TokenHasColon = settings.Token.Contains((byte)':');

            // No other connection takes acquires before a lost one has handed back those that it has not sent.
            Line = new Line(() => Take()?.Session);
            IEnumerable<Endpoint> endpoints = settings.Identity.SlotCount == 0
                ? Enumerable.Repeat(settings.Endpoints[0], SingleConnectionCount)
                : settings.Endpoints;
            connections = endpoints.Select(endpoint => new Connection(endpoint, settings, this)).ToArray();
            slots = new Slots(connections);
            lastFailed = connections[0];
            foreach (Connection connection in connections)
            {
                connection.Start();
            }
        }

        internal Line Line { get; }

        internal bool TokenHasColon { get; }

        internal Notes Notes { get; } = new Notes();

        internal bool AnyUsable => connections.Any(connection => connection.Session != null);

        /// <summary>Whether no session will be usable again.</summary>
        internal bool IsClosed => closed;

        /// <summary>Whether the token was refused in the last handshake that got a verdict.</summary>
        internal bool Refused => refused;

        /// <summary>
        /// Says why no connection is usable: the last failure, and what an attempt that is under way waits for.
        /// </summary>
        internal NotConnectedException NotConnected()
        {
            Connection failed = lastFailed;
            string text = $"{failed.Address}: {failed.Obstacle}";
            foreach (Connection other in connections)
            {
                if (other.Awaited is { } awaited && !text.Contains(awaited))
                {
                    text += $"; {other.Address}: {awaited}";
                }
            }

            return new NotConnectedException("no server could be reached: " + text);
        }

        /// <summary>Why the leader in this slot cannot be reached, <c>null</c> if it can.</summary>
        internal string? Unreachable(byte slot)
        {
            lock (gate)
            {
                return slots.Unreachable(slot);
            }
        }

        /// <summary>Says why no server, or not the last named leader, can be reached. <c>null</c> if neither is the case.</summary>
        internal NotConnectedException? Obstacle()
        {
            if (!AnyUsable)
            {
                return NotConnected();
            }

            byte slot = lastNamed;
            return slot != Reply.NoSlot && Unreachable(slot) is { } reason ? new NotConnectedException(reason) : null;
        }

        /// <summary>Returns a usable session, if possible not one to avoid. <c>null</c> if none is usable.</summary>
        internal Session? Choose(ICollection<Session> avoided)
        {
            Connection? first = Take();
            return first?.Session is { } session && !avoided.Contains(session) ? session : ChooseAnother(first, avoided);
        }

        /// <summary>Takes the slot of a hello. Throws if a usable connection has it.</summary>
        internal void Greet(Connection connection, byte slot)
        {
            if (slot != Identity.SingleSlot)
            {
                Change(() => slots.Greet(connection, slot));
            }
        }

        /// <summary>Reserves the slot at the end of the handshake. Throws if a usable connection has it.</summary>
        internal void Admit(Connection connection, byte slot)
        {
            refused = false;
            if (slot != Identity.SingleSlot)
            {
                Change(() => slots.Admit(connection, slot));
            }
        }

        internal void Connected(Connection connection)
        {
            Change(() =>
            {
                current ??= connection;
                successor = slots.Holder(leader) == connection ? connection : successor;
            });
            Signal();
            events?.Connected(connection.Address);
        }

        /// <summary>A session and its requests have ended, or an attempt to connect has failed.</summary>
        internal void Disconnected(Connection connection, Exception reason)
        {
            if (reason is ProofRefused)
            {
                refused = true;
            }

            lastFailed = connection;
            Change(() =>
            {
                slots.Lost(connection);
                Leave(connection);
            });
            events?.Disconnected(connection.Address, reason.Message);
        }

        /// <summary>The server has answered <c>M</c>, <c>NoLeader</c> or <c>NotActive</c>.</summary>
        internal void Leaderless(Connection connection, Reply reply)
        {
            if (current == connection)
            {
                Line.HoldBack();
            }

            Change(() =>
            {
                Leave(connection);
                if (reply.Op == 'M')
                {
                    lastNamed = reply.Detail;
                    Follow(reply.Detail);
                }
            });
        }

        /// <summary>The server has sent <c>L</c>.</summary>
        internal void Announced(Connection connection, byte slot, bool isItself)
        {
            lastNamed = slot;
            Change(() => Follow(slot));
            if (isItself)
            {
                Others(connection).ForEach(other => other.Doubt());
            }
        }

        /// <summary>
        /// The connection is about to be closed as silent. An idle one cannot show that it is dead too, and would get the
        /// withdrawals next.
        /// </summary>
        internal void Silent(Connection connection, TimeSpan since) =>
            Others(connection).FindAll(other => !other.LacksWithdrawals).ForEach(other => other.AbortIfSilent(since));

        /// <summary>Completes when a session is usable or the token is cancelled.</summary>
        internal async Task UntilUsable(CancellationToken early)
        {
            using (early.Register(Signal))
            {
                for (;;)
                {
                    Task next = change.Task;
                    if (AnyUsable || early.IsCancellationRequested)
                    {
                        return;
                    }

                    await next;
                }
            }
        }

        internal Task Close()
        {
            closed = true;
            return Task.WhenAll(connections.Select(connection => connection.Close()));
        }

        /// <summary>The connection for a request, which may have just been lost.</summary>
        private Connection? Take()
        {
            if (successor != null)
            {
                lock (gate)
                {
                    current = successor?.Session != null ? successor : current;
                    successor = null;
                }
            }

            return current;
        }

        /// <summary>
        /// Later requests follow this one away from a connection that has not answered, unless it is the leader's.
        /// </summary>
        private Session? ChooseAnother(Connection? first, ICollection<Session> avoided)
        {
            Connection? other = After(first, avoided);
            if (other != null && avoided.Count > 0)
            {
                Change(() =>
                    current = current == first && slots.Holder(leader) != first && other.Session != null ? other : current);
            }

            return other?.Session;
        }

        /// <summary>The next usable connection in turn, if possible not one to avoid.</summary>
        private Connection? After(Connection? last, ICollection<Session> avoided)
        {
            int start = Array.IndexOf(connections, last) + 1;
            Connection? fallback = null;
            for (int step = 0; step < connections.Length; step++)
            {
                Connection connection = connections[(start + step) % connections.Length];
                if (connection.Session is { } session)
                {
                    if (!avoided.Contains(session))
                    {
                        return connection;
                    }

                    fallback ??= connection;
                }
            }

            return fallback;
        }

        private void Leave(Connection connection)
        {
            if (slots.Holder(leader) == connection)
            {
                Follow(Reply.NoSlot);
            }

            if (current == connection)
            {
                current = After(connection, Array.Empty<Session>());
            }
        }

        private void Follow(byte slot)
        {
            leader = slot;
            successor = slots.Holder(slot) is { Session: { } } named ? named : null;
            if (successor is null && slot != Reply.NoSlot)
            {
                slots.Hint(slot);
            }
        }

        /// <summary>Runs something under the lock that may change the current connection.</summary>
        private void Change(Action action)
        {
            lock (gate)
            {
                action();
            }

            Line.Wake();
        }

        private List<Session> Others(Connection connection) =>
            connections.Where(other => other != connection).Select(other => other.Session).OfType<Session>().ToList();

        /// <summary>Lets the tasks look again that wait for a usable session.</summary>
        private void Signal() => Interlocked.Exchange(ref change, NewChange()).TrySetResult(true);

        private static TaskCompletionSource<bool> NewChange() =>
            new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
