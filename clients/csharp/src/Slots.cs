using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;

namespace Ticketing
{
    /// <summary>Maps a cluster's slots to connections, based on the servers' hellos. Guarded by the router's lock.</summary>
    internal sealed class Slots
    {
        private readonly Connection[] connections;

        /// <summary>
        /// For each slot, the connection that last reported it. Until hellos arrive, the addresses are assumed to be in slot
        /// order.
        /// </summary>
        private readonly Connection?[] holders;

        private readonly HashSet<Connection> greeted = new HashSet<Connection>();
        private readonly HashSet<Connection> admitted = new HashSet<Connection>();

        internal Slots(Connection[] connections)
        {
            this.connections = connections;
            holders = connections.ToArray();
        }

        /// <summary>Records the slot from a server's hello. Throws if another usable connection already has that slot.</summary>
        internal void Greet(Connection connection, byte slot)
        {
            greeted.Add(connection);
            int earlier = Array.IndexOf(holders, connection);
            if (earlier >= 0)
            {
                holders[earlier] = null;
            }

            if (holders[slot] is { } other && admitted.Contains(other))
            {
                throw new IOException(
                    $"handshake: {connection.Address} and {other.Address} both have slot {slot}; "
                    + "list the address of each node once");
            }

            holders[slot] = connection;
        }

        /// <summary>
        /// Reserves the slot for a connection that has finished its handshake. It checks for duplicates again, because a
        /// concurrent handshake may have claimed the slot.
        /// </summary>
        internal void Admit(Connection connection, byte slot)
        {
            Greet(connection, slot);
            admitted.Add(connection);
        }

        internal void Lost(Connection connection) => admitted.Remove(connection);

        /// <summary>The connection that has or last had the slot.</summary>
        internal Connection? Holder(byte slot) => slot == Reply.NoSlot ? null : holders[slot];

        /// <summary>
        /// Cuts the reconnect back-off short for the connection that last had this slot, and for connections that haven't
        /// received a hello yet, because they may lead to the same node.
        /// </summary>
        internal void Hint(byte slot)
        {
            foreach (Connection connection in connections.Where(one => one == holders[slot] || !greeted.Contains(one)))
            {
                connection.Hint();
            }
        }

        /// <summary>Why the leader in this slot cannot be reached, <c>null</c> if it can.</summary>
        internal string? Unreachable(byte slot)
        {
            Connection[] down = (holders[slot] is { } holder ? new[] { holder } : connections)
                .Where(connection => connection.Session is null)
                .ToArray();
            return down.Length == 0
                ? null
                : $"the leader (slot {slot}) at {string.Join(" or ", down.Select(one => one.Address))} cannot be reached: "
                    + string.Join("; ", down.Select(one => one.Obstacle).Distinct());
        }
    }
}
