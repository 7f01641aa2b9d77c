package ticketing.shedlock;

import java.lang.StackWalker.Option;
import java.util.Set;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockProvider;

/**
 * Tells who asks for a lock. ShedLock's executor runs the job in that thread, and unlocks before the thread does
 * anything else. Another caller may hand the lock on. ShedLock tells a provider neither, so the stack has to.
 */
final class Caller {
    /** A provider that wraps ours may be a lambda, whose frame is hidden. */
    private static final StackWalker STACK =
            StackWalker.getInstance(Set.of(Option.RETAIN_CLASS_REFERENCE, Option.SHOW_HIDDEN_FRAMES));

    private Caller() {}

    /** Whether the innermost executor of this thread is calling a provider, and not a job. */
    static boolean isExecutor() {
        return STACK.walk(frames -> frames.map(StackWalker.StackFrame::getDeclaringClass)
                .takeWhile(type -> type != DefaultLockingTaskExecutor.class)
                .reduce((inner, outer) -> outer)
                .filter(LockProvider.class::isAssignableFrom)
                .isPresent());
    }
}
