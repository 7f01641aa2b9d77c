package ticketing.spring;

import java.util.Objects;
import ticketing.LockNames;

/** Makes the keys of a registry's locks. */
record Names(String prefix) {
    Names {
        Objects.requireNonNull(prefix, "prefix");
    }

    String key(Object lockKey) {
        if (lockKey instanceof String name) {
            return LockNames.key(prefix + name);
        }
        throw new IllegalArgumentException("the lock key " + lockKey + " is not a String; give its name as one");
    }
}
