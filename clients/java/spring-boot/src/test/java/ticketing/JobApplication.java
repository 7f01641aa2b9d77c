package ticketing;

import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.TimeUnit;
import java.util.logging.Logger;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.SimpleLock;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;
import ticketing.shedlock.TicketingLockProvider;
import ticketing.spring.TicketingLock;
import ticketing.spring.TicketingLockRegistry;

/** Its scheduler is declared before the broker, and lets a job finish that holds a lock of each adapter. */
class JobApplication {
    private static final Duration JOB_MAX = Duration.ofMinutes(2);

    @Bean
    TaskScheduler taskScheduler() {
        ThreadPoolTaskScheduler scheduler = new ThreadPoolTaskScheduler();
        scheduler.setWaitForTasksToCompleteOnShutdown(true);
        scheduler.setAwaitTerminationMillis(JOB_MAX.toMillis());
        return scheduler;
    }

    public static void main(String[] args) {
        ApplicationContext beans = new SpringApplication(JobApplication.class, Locks.class)
                .run("--spring.main.web-application-type=none");
        Broker broker = beans.getBean(Broker.class);
        ThreadPoolTaskScheduler scheduler = beans.getBean(ThreadPoolTaskScheduler.class);
        SpringApplication.getShutdownHandlers().add(() -> System.out.println("at exit: " + state(broker)));
        scheduler.submit(() -> {
            job(broker, scheduler);
            return null;
        });
    }

    /** Runs until the shutdown waits for it and standard input has ended. */
    private static void job(Broker broker, ThreadPoolTaskScheduler scheduler) throws Exception {
        broker.awaitReady(JOB_MAX);
        TicketingLockProvider provider = new TicketingLockProvider(broker);
        SimpleLock report = provider.lock(new LockConfiguration(Instant.now(), "report", JOB_MAX, Duration.ZERO))
                .orElseThrow();
        TicketingLock orders = new TicketingLockRegistry(broker, JOB_MAX).obtain("orders");
        orders.lock();
        System.out.println("tokens: " + provider.token("report") + " " + orders.token());
        while (!scheduler.getScheduledExecutor().isShutdown() || Logger.getLogger("").getHandlers().length > 0) {
            TimeUnit.MILLISECONDS.sleep(10);
        }
        System.out.println("in the job: " + state(broker));
        System.in.readAllBytes();
        report.unlock();
        orders.unlock();
    }

    private static String state(Broker broker) {
        try {
            broker.awaitReady(JOB_MAX);
            return "open";
        } catch (TicketingException.Closed closed) {
            return "closed";
        }
    }
}
