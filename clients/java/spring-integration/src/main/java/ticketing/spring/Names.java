package ticketing.spring;

import java.util.Objects;
import ticketing.LockNames;

/** Converts a registry's lock names to keys. */
record Names(String prefix) {
    Names {
        Objects.requireNonNull(prefix, "prefix");
    }

    String key(Object lockKey) {
        if (lockKey instanceof String name) {
            return LockNames.key(prefix + name);
        }
        throw new IllegalArgumentException("the lock key " + lockKey + " is not a String; "
                + "pass the lock's name as a String");
    }
}
