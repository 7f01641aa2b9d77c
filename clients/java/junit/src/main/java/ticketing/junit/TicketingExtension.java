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
 * Fills parameters of the types {@link Broker}, {@link LockBroker} and {@link TestServer}. A test that asks for one
 * gets a server of its own, which is stopped after it. Each broker is a new one. If a constructor or a {@code
 * BeforeAll} method asks first, the tests of the class share that server.
 */
public final class TicketingExtension implements ParameterResolver, AfterEachCallback, AfterAllCallback {
    private static final Set<Class<?>> TYPES = Set.of(Broker.class, LockBroker.class, TestServer.class);

    private final ServerOptions options;

    /** Creates the extension for single servers. {@code ExtendWith} uses this. */
    public TicketingExtension() {
        this(ServerOptions.defaults());
    }

    /**
     * Creates the extension, for a static field with {@code RegisterExtension}.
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

    /** A store also finds the server of the class. Tests that run side by side may call the constructor at once. */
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

    /** A store removes only its own server. */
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
