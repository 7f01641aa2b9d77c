package ticketing.junit;

import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import ticketing.Broker;
import ticketing.LockBroker;

/**
 * A JUnit extension that injects {@link Broker}, {@link LockBroker} and {@link TestServer} parameters. Each test with
 * such a parameter gets its own server, which is stopped after the test. Each broker parameter gets a new broker.
 *
 * <p>If the constructor or a {@code BeforeAll} method has such a parameter, the class's tests share one server.
 */
public final class TicketingExtension implements ParameterResolver, AfterEachCallback, AfterAllCallback {
    private static final Set<Class<?>> TYPES = Set.of(Broker.class, LockBroker.class, TestServer.class);

    private final ServerOptions options;

    /** Creates the extension with {@link ServerOptions#defaults()}. {@code ExtendWith} uses this constructor. */
    public TicketingExtension() {
        this(ServerOptions.defaults());
    }

    /**
     * Creates the extension with custom options. Put it in a static field annotated with {@code RegisterExtension}.
     *
     * @param options the settings of its servers
     */
    public TicketingExtension(ServerOptions options) {
        this.options = Objects.requireNonNull(options, "options");
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        return TYPES.contains(parameter.getParameter().getType());
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        TestServer server = server(context);
        return parameter.getParameter().getType() == TestServer.class ? server : server.broker();
    }

    @Override
    public void afterEach(ExtensionContext context) {
        stop(context);
    }

    @Override
    public void afterAll(ExtensionContext context) {
        stop(context);
    }

    /**
     * Returns the server of this test or its class, starting one if needed. Synchronizes on the context, because
     * parallel tests may resolve their constructor's parameters at the same time.
     */
    private TestServer server(ExtensionContext context) {
        synchronized (context) {
            TestServer server = store(context).get(TestServer.class, TestServer.class);
            if (server == null) {
                server = TestServer.start(options);
                store(context).put(TestServer.class, server);
            }
            return server;
        }
    }

    /**
     * Stops this context's server. {@code remove} ignores parent stores, so a test leaves its class's server running.
     */
    private void stop(ExtensionContext context) {
        TestServer server = store(context).remove(TestServer.class, TestServer.class);
        if (server != null) {
            server.close();
        }
    }

    private ExtensionContext.Store store(ExtensionContext context) {
        return context.getStore(ExtensionContext.Namespace.create(this));
    }
}
