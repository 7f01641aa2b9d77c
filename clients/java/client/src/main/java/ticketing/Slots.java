package ticketing;

import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Maps a cluster's slots (node numbers) to connections, using the slot that each server announces in its hello. Guarded
 * by the router's lock.
 */
final class Slots {
    private final List<Connection> connections;
    /**
     * The connection that last claimed each slot, or {@code null}. Until the hellos arrive, we assume that the
     * addresses were given in slot order.
     */
    private final Connection[] holders;

    private final Set<Connection> greeted = new HashSet<>();
    private final Set<Connection> admitted = new HashSet<>();

    Slots(List<Connection> connections) {
        this.connections = connections;
        this.holders = connections.toArray(Connection[]::new);
    }

    /** Records the slot from a server's hello. Throws if another usable connection already has that slot. */
    void greet(Connection connection, int slot) throws ConnectionFault {
        greeted.add(connection);
        for (int other = 0; other < holders.length; other++) {
            if (holders[other] == connection) {
                holders[other] = null;
            }
        }

        if (admitted.contains(holders[slot])) {
            throw new ConnectionFault("handshake: " + connection.endpoint() + " and " + holders[slot].endpoint()
                    + " both have slot " + slot + "; list the address of each node once");
        }
        holders[slot] = connection;
    }

    /**
     * Reserves the slot for a connection that is about to become usable. The slot is checked again, because a
     * concurrent handshake may have claimed it since the hello.
     */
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

    /** Shortens the reconnect delay of the slot's connection, and of every connection whose slot is still unknown. */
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
