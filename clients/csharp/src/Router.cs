using System;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;

namespace Ticketing
{
    /// <summary>
    /// Selects the session for requests. It prefers the leader's session, and otherwise sticks to one session for as long as that
    /// works, so that requests arrive in the order in which they were made.
    /// </summary>
    internal sealed class Router
    {
        /// <summary>How many connections to open to a single server, so that a spare is ready if one breaks.</summary>
        private const int SingleConnectionCount = 2;

        private readonly Connection[] connections;
        private readonly Settings settings;
        private readonly Events? events;
        private readonly object gate = new object();
        private readonly Slots slots;
        private byte leader = Reply.NoSlot;

        /// <summary>
        /// The leader's slot according to the latest Moved or Leader reply. Unlike <see cref="leader"/>, it isn't cleared when
        /// the leader's connection fails.
        /// </summary>
        private volatile byte lastNamed = Reply.NoSlot;

        /// <summary>The connection that requests are sent over, or <c>null</c> if none is usable. Written under the lock.</summary>
        private volatile Connection? current;

        /// <summary>
        /// The leader's connection, if it is due to replace <see cref="current"/> at the next request. Written under the lock.
        /// </summary>
        private volatile Connection? successor;

        private volatile bool refused;
        private volatile bool closed;
        private volatile Connection lastFailed;
        private volatile TaskCompletionSource change = NewChange();

        internal Router(Settings settings, Events? events)
        {
            this.settings = settings;
            this.events = events;

            // To keep acquires in order, don't fall back to another connection until a lost one has handed back its unsent
            // requests.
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

        internal Notes Notes { get; } = new Notes();

        internal bool AnyUsable => connections.Any(connection => connection.Session != null);

        /// <summary>Whether the router has been closed, and so will not reconnect.</summary>
        internal bool IsClosed => closed;

        /// <summary>Whether the most recent handshake that got a result was refused, and there is no other token to try.</summary>
        internal bool Refused { get => refused; set => refused = value; }

        internal UnauthorizedException Unauthorized() => new UnauthorizedException(settings);

        /// <summary>
        /// Builds the error that explains why no connection is usable, from the last failure and the connection attempts in
        /// progress.
        /// </summary>
        internal NotConnectedException NotConnected()
        {
            Connection failed = lastFailed;
            string text = $"{failed.Address}: {failed.Obstacle}";

            // A single server's spare connection would only repeat the address, with a less useful reason.
            foreach (Connection other in connections.Where(other => other.Address != failed.Address))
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

        /// <summary>
        /// Returns an error if no server is reachable, or if the most recently announced leader isn't. Otherwise returns
        /// <c>null</c>.
        /// </summary>
        internal NotConnectedException? Obstacle()
        {
            if (!AnyUsable)
            {
                return NotConnected();
            }

            byte slot = lastNamed;
            return slot != Reply.NoSlot && Unreachable(slot) is { } reason ? new NotConnectedException(reason) : null;
        }

        /// <summary>
        /// Returns a usable session, preferably one that isn't in <paramref name="avoided"/>, or <c>null</c> if none is usable.
        /// </summary>
        internal Session? Choose(ICollection<Session> avoided)
        {
            Connection? first = Take();
            return first?.Session is { } session && !avoided.Contains(session) ? session : ChooseAnother(first, avoided);
        }

        /// <summary>Records the slot from a server's hello. Throws if another usable connection already has that slot.</summary>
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

        /// <summary>Called after a session and its requests have ended, or an attempt to connect has failed.</summary>
        internal void Disconnected(Connection connection, string reason)
        {
            lastFailed = connection;
            Change(() =>
            {
                slots.Lost(connection);
                Leave(connection);
            });
            events?.Disconnected(connection.Address, reason);
        }

        /// <summary>Steers requests away from a server that has answered Moved, NoLeader or NotActive.</summary>
        internal void Leaderless(Connection connection, Reply reply)
        {
            if (current == connection)
            {
                Line.HoldBack();
            }

            Change(() =>
            {
                Leave(connection);
                if (reply.Op == ReplyOp.Moved)
                {
                    lastNamed = reply.Detail;
                    Follow(reply.Detail);
                }
            });
        }

        /// <summary>
        /// Follows a leader announcement. If the server announced itself, starts liveness checks on the other sessions that owe
        /// answers.
        /// </summary>
        internal void Announced(Connection connection, byte slot, bool isItself)
        {
            lastNamed = slot;
            Change(() => Follow(slot));
            if (isItself)
            {
                Others(connection).ForEach(other => other.CheckLiveness());
            }
        }

        /// <summary>
        /// Called before a silent connection is closed, to close the others that have been silent for as long. An idle connection
        /// may be dead without anyone noticing, and would otherwise be used for the withdrawals.
        /// </summary>
        internal void Silent(Connection connection, TimeSpan since) =>
            Others(connection).ForEach(other => other.AbortIfSilent(since));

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

        /// <summary>
        /// Applies any pending switch to the leader, and returns the connection for the next request. That connection's session
        /// may have just ended.
        /// </summary>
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
        /// Chooses another session when the current one has ended or is to be avoided. If the caller is avoiding any sessions,
        /// the chosen connection also becomes the current one for later requests, unless they are going to the leader.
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

        /// <summary>
        /// Returns the next usable connection in round-robin order, preferably one whose session isn't in
        /// <paramref name="avoided"/>.
        /// </summary>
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

        /// <summary>
        /// Runs an action under the lock, and then wakes the queue of unsent acquires, because the current connection may have
        /// changed.
        /// </summary>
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

        /// <summary>Wakes the tasks that are waiting in <see cref="UntilUsable"/>.</summary>
        private void Signal() => Interlocked.Exchange(ref change, NewChange()).TrySetResult();

        private static TaskCompletionSource NewChange() => new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
