package ticketing;

import java.util.concurrent.Executor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.ContextClosedEvent;

@Configuration
class Locks {
    @Bean
    Broker broker() {
        return Broker.fromEnv();
    }

    @Bean
    ApplicationListener<ContextClosedEvent> closeBrokerAfterJobs(ConfigurableListableBeanFactory beans) {
        return closing -> {
            for (String executor : beans.getBeanNamesForType(Executor.class)) {
                beans.registerDependentBean("broker", executor);
            }
        };
    }
}
