package ticketing;

/** The kinds of request, with their opcodes. */
enum RequestKind {
    ACQUIRE('A'),
    ACQUIRE_SET('S'),
    RELEASE('R'),
    RELEASE_SET('G'),
    /** The withdrawal of an acquire, which is sent like a release. */
    WITHDRAWAL('R'),
    /** The restart of a lease that shows whether the server allows long holds. */
    FIRST_RESTART('G'),
    /** A later restart. Every {@code E} counts as {@code NotActive}, because another node may confirm it. */
    RESTART('G'),
    /** Carries a queue position hint or the client's name. Nobody waits for the answer. */
    NOTE('R');

    final byte opcode;

    RequestKind(char opcode) {
        this.opcode = (byte) opcode;
    }

    boolean acquires() {
        return this == ACQUIRE || this == ACQUIRE_SET;
    }

    /** Whether a missing answer suggests that the connection is dead. An acquire may just be waiting for its key. */
    boolean needsPromptAnswer() {
        return !acquires() && this != NOTE;
    }
}
