package ticketing.shedlock;

import java.lang.StackWalker.Option;
import java.util.Set;
import net.javacrumbs.shedlock.core.DefaultLockingTaskExecutor;
import net.javacrumbs.shedlock.core.LockProvider;

/**
 * Detects whether ShedLock's executor is requesting a lock. The executor runs the job on the calling thread, so that
 * thread is safe to interrupt, whereas other callers may pass the lock to another thread. ShedLock doesn't tell a
 * provider who is calling, so we inspect the stack.
 */
final class Caller {
    /** Includes hidden frames, because a provider that wraps ours may be a lambda. */
    private static final StackWalker STACK =
            StackWalker.getInstance(Set.of(Option.RETAIN_CLASS_REFERENCE, Option.SHOW_HIDDEN_FRAMES));

    private Caller() {}

    /** Whether the innermost ShedLock executor on this thread's stack is calling a provider rather than a job. */
    static boolean isExecutor() {
        return STACK.walk(frames -> frames.map(StackWalker.StackFrame::getDeclaringClass)
                .takeWhile(type -> type != DefaultLockingTaskExecutor.class)
                .reduce((inner, outer) -> outer)
                .filter(LockProvider.class::isAssignableFrom)
                .isPresent());
    }
}
