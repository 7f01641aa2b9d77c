package ticketing;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/** Which connection leads to which slot of a cluster. The hellos tell it. Guarded by the router's lock. */
final class Slots {
    private final List<Connection> connections;
    /** The connection that had each slot last, or {@code null}. Before its first hello, each has its position. */
    private final Connection[] holders;

    private final Set<Connection> greeted = new HashSet<>();
    private final Set<Connection> admitted = new HashSet<>();

    Slots(List<Connection> connections) {
        this.connections = connections;
        this.holders = connections.toArray(Connection[]::new);
    }

    /** Takes the slot in a hello, and refuses one that a usable connection has. */
    void greet(Connection connection, int slot) throws ConnectionFault {
        greeted.add(connection);
        for (int other = 0; other < holders.length; other++) {
            if (holders[other] == connection) {
                holders[other] = null;
            }
        }

        if (admitted.contains(holders[slot])) {
            throw new ConnectionFault("handshake: " + connection.endpoint() + " and " + holders[slot].endpoint()
                    + " both have slot " + slot + "; give the address of each node once");
        }
        holders[slot] = connection;
    }

    /** Reserves the slot for a connection that is about to be usable. Two handshakes may have run side by side. */
    void admit(Connection connection, int slot) throws ConnectionFault {
        greet(connection, slot);
        admitted.add(connection);
    }

    void lost(Connection connection) {
        admitted.remove(connection);
    }

    /** The connection that has or last had the slot, or {@code null}. */
    Connection holder(int slot) {
        return slot == Reply.NO_SLOT ? null : holders[slot];
    }

    /** Ends the back-off of the connections that may lead to the slot. */
    void hurry(int slot) {
        for (Connection connection : connections) {
            if (connection == holders[slot] || !greeted.contains(connection)) {
                connection.hurry();
            }
        }
    }

    /** Why the leader in this slot cannot be reached, or {@code null} if it can. */
    String unreachable(int slot) {
        Connection holder = holders[slot];
        if (holder != null && holder.usable()) {
            return null;
        }

        List<Connection> candidates = holder != null
                ? List.of(holder)
                : connections.stream().filter(connection -> !connection.usable()).toList();
        if (candidates.isEmpty()) {
            return null;
        }

        return "the leader (slot " + slot + ") at "
                + candidates.stream().map(one -> one.endpoint().toString()).collect(Collectors.joining(" or "))
                + " cannot be reached: "
                + candidates.stream().map(Connection::obstacle).distinct().collect(Collectors.joining("; "));
    }
}
