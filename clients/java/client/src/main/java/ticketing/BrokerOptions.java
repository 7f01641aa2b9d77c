package ticketing;

import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Executor;

/** The settings of a broker. Immutable: each {@code with} method returns a changed copy. */
public final class BrokerOptions {
    /** What a URL or the environment has said; {@code null} for other options. */
    private final Target origin;

    private final List<Endpoint> endpoints;
    private final byte[] fingerprint;
    private final ClientToken token;
    private final TlsOptions tls;
    private final int pendingCountMax;
    private final Executor callbackExecutor;
    private final BrokerListener listener;
    private final ClientName clientName;

    private BrokerOptions(
            Target origin,
            List<Endpoint> endpoints,
            byte[] fingerprint,
            ClientToken token,
            TlsOptions tls,
            int pendingCountMax,
            Executor callbackExecutor,
            BrokerListener listener,
            ClientName clientName) {
        this.origin = origin;
        this.endpoints = endpoints;
        this.fingerprint = fingerprint;
        this.token = token;
        this.tls = tls;
        this.pendingCountMax = pendingCountMax;
        this.callbackExecutor = callbackExecutor;
        this.listener = listener;
        this.clientName = clientName;
    }

    /**
     * Settings for a single server.
     *
     * @param address {@code host:port}, or {@code [addr]:port} for IPv6. Without a port, it is 5225
     * @return the options
     * @throws TicketingException.InvalidInput if the address is invalid
     */
    public static BrokerOptions single(String address) {
        return of(List.of(Endpoint.parse(Objects.requireNonNull(address, "address"))), null);
    }

    /**
     * Settings for a cluster.
     *
     * @param addresses the 3 or 5 addresses, in any order
     * @param fingerprint the cluster's identity: 64 hexadecimal digits, printed by each node at startup
     * @return the options
     * @throws TicketingException.InvalidInput if an address, their number or the fingerprint is invalid
     */
    public static BrokerOptions cluster(List<String> addresses, String fingerprint) {
        Objects.requireNonNull(fingerprint, "fingerprint");
        List<Endpoint> endpoints = Objects.requireNonNull(addresses, "addresses").stream()
                .map(address -> Endpoint.parse(Objects.requireNonNull(address, "an element of addresses")))
                .toList();
        if (endpoints.size() != 3 && endpoints.size() != 5) {
            throw new TicketingException.InvalidInput(
                    "a cluster with " + endpoints.size() + " addresses: expected the addresses of all 3 or 5 nodes");
        }
        String digits = fingerprint.strip();
        if (!digits.matches("[0-9a-fA-F]{64}")) {
            throw new TicketingException.InvalidInput("fingerprint \"" + Keys.escaped(fingerprint)
                    + "\": it must be 64 hexadecimal digits, as printed by the server");
        }
        return of(endpoints, HexFormat.of().parseHex(digits));
    }

    /**
     * Settings from a URL: {@code ticketing://[TOKEN@]HOST[:PORT][,...][?fingerprint=HEX&token_file=PATH]}. With {@code
     * ticketings://}, connections use TLS, and it also takes {@code ca} and {@code server_name}. Files are read now,
     * and the token file is read again whenever a server refuses the token. {@link #withToken} and {@link #withTls} may
     * complete the URL, but not contradict it.
     *
     * @param url the URL
     * @return the options
     * @throws TicketingException.InvalidInput if the URL, or a file that it names, is invalid
     */
    public static BrokerOptions fromUrl(String url) {
        return of(new Url("the URL").parse(Objects.requireNonNull(url, "url")).checked(), System.getenv());
    }

    /**
     * Settings from {@code TICKETING_URL}, as with {@link #fromUrl}, and from the other variables of the command line.
     * Without any, the address is {@code 127.0.0.1:5225}.
     *
     * @return the options
     * @throws TicketingException.InvalidInput if a variable or a file is invalid, or two variables contradict
     */
    public static BrokerOptions fromEnv() {
        return fromEnv(System.getenv());
    }

    /**
     * Like {@link #fromEnv()}, with other variables than those of the process. If they have no
     * {@code TICKETING_CLIENT_NAME}, that of the process still applies.
     *
     * @param variables the values by name
     * @return the options
     * @throws TicketingException.InvalidInput if a variable or a file is invalid, or two variables contradict
     */
    public static BrokerOptions fromEnv(Map<String, String> variables) {
        return of(Environment.read(Objects.requireNonNull(variables, "variables")), variables);
    }

    private static BrokerOptions of(Target origin, Map<String, String> variables) {
        ClientToken token = origin.tokenFile != null
                ? new ClientToken(origin.tokenFile)
                : new ClientToken(origin.token != null ? Tokens.checked(origin.token) : new byte[0]);
        return new BrokerOptions(
                origin,
                origin.endpointsOrDefault(),
                origin.fingerprint == null ? null : HexFormat.of().parseHex(origin.fingerprint),
                token,
                TlsOptions.of(origin),
                Limits.PENDING_COUNT_DEFAULT,
                null,
                null,
                ClientName.ofVariables(variables));
    }

    private static BrokerOptions of(List<Endpoint> endpoints, byte[] fingerprint) {
        ClientName clientName = ClientName.ofVariables(System.getenv());
        ClientToken none = new ClientToken(new byte[0]);
        return new BrokerOptions(
                null, endpoints, fingerprint, none, null, Limits.PENDING_COUNT_DEFAULT, null, null, clientName);
    }

    /**
     * Sets the client token. Without a token, every address must be a loopback address.
     *
     * @param token 16 to 4096 bytes of UTF-8, and perhaps a line end, which is dropped
     * @return the changed options
     * @throws TicketingException.InvalidInput if the size is wrong
     */
    public BrokerOptions withToken(String token) {
        return withToken(Objects.requireNonNull(token, "token").getBytes(StandardCharsets.UTF_8));
    }

    /**
     * Sets the client token. Without a token, every address must be a loopback address.
     *
     * @param token 16 to 4096 bytes, and perhaps a line end, which is dropped
     * @return the changed options
     * @throws TicketingException.InvalidInput if the size is wrong
     */
    public BrokerOptions withToken(byte[] token) {
        ClientToken checked = new ClientToken(Tokens.checked(Objects.requireNonNull(token, "token")));
        Target given = new Target();
        given.token = token;
        agreeWithOrigin(given, "withToken");
        return new BrokerOptions(
                origin, endpoints, fingerprint, checked, tls, pendingCountMax, callbackExecutor, listener, clientName);
    }

    /**
     * Makes connections use TLS. By default, they do not.
     *
     * @param options the trusted authorities
     * @return the changed options
     */
    public BrokerOptions withTls(TlsOptions options) {
        Objects.requireNonNull(options, "options");
        String name = origin == null ? null : agreeWithOrigin(options.beside(origin), "withTls").serverName;
        TlsOptions named = name == null ? options : options.serverName(name);
        return new BrokerOptions(
                origin, endpoints, fingerprint, token, named, pendingCountMax, callbackExecutor, listener, clientName);
    }

    /**
     * Sets the number of acquires that may be pending. The default is 1024. Further ones fail with {@link
     * TicketingException.ClientCapacity}.
     *
     * @param countMax 1 to 16,384
     * @return the changed options
     * @throws TicketingException.InvalidInput if the number is out of range
     */
    public BrokerOptions withPendingCountMax(int countMax) {
        if (countMax < 1 || countMax > Limits.PENDING_COUNT_MAX) {
            throw new TicketingException.InvalidInput(
                    "pending limit " + countMax + ": it must be 1 to " + Limits.PENDING_COUNT_MAX);
        }
        return new BrokerOptions(
                origin, endpoints, fingerprint, token, tls, countMax, callbackExecutor, listener, clientName);
    }

    /**
     * Sets the executor that completes the futures, and so runs their dependent actions.
     *
     * <p>By default, one thread of the broker runs them one after the other. While an action waits for a {@link
     * java.util.concurrent.CompletableFuture}, another thread runs the next ones. An action that blocks in another way,
     * such as in {@link Broker#acquire} or {@link Ticket#close}, delays them.
     *
     * <p>The executor needs a free thread while an action waits for a future of the broker. With an executor that runs
     * tasks in the calling thread, the actions must not block at all.
     *
     * @param executor the executor
     * @return the changed options
     */
    public BrokerOptions withCallbackExecutor(Executor executor) {
        Objects.requireNonNull(executor, "executor");
        return new BrokerOptions(
                origin, endpoints, fingerprint, token, tls, pendingCountMax, executor, listener, clientName);
    }

    /**
     * Sets the listener, which gets the events of the broker. By default, there is none.
     *
     * @param listener the listener
     * @return the changed options
     */
    public BrokerOptions withListener(BrokerListener listener) {
        Objects.requireNonNull(listener, "listener");
        return new BrokerOptions(
                origin, endpoints, fingerprint, token, tls, pendingCountMax, callbackExecutor, listener, clientName);
    }

    /**
     * Sets the name under which operators see this client as a holder or a waiter. Without this option, the name is
     * {@code TICKETING_CLIENT_NAME}, or else {@code host/pid/program}. Servers log it, so it must contain no secret.
     *
     * @param name 1 to 96 bytes of UTF-8 without {@code ://}, or {@code off} to send no name
     * @return the changed options
     * @throws TicketingException.InvalidInput if the name is invalid
     */
    public BrokerOptions withClientName(String name) {
        ClientName given = ClientName.ofOption(Objects.requireNonNull(name, "name"));
        given.checked();
        return new BrokerOptions(
                origin, endpoints, fingerprint, token, tls, pendingCountMax, callbackExecutor, listener, given);
    }

    private Target agreeWithOrigin(Target given, String method) {
        return origin == null
                ? given
                : origin.and(given, part -> new TicketingException.InvalidInput(
                        method + " contradicts the URL or the environment; set it in only one place"));
    }

    /** Checks options that depend on each other. */
    BrokerOptions checked() {
        clientName.checked();
        if (token().length == 0) {
            endpoints.stream().filter(endpoint -> !endpoint.isLoopback()).findFirst().ifPresent(remote -> {
                // In a URL that lacks its host, the token stands in that place.
                String address = origin == null ? "address " + remote.host() : "a remote host";
                throw new TicketingException.InvalidInput(address + " cannot be used without a token: set the "
                        + "server's client token; only loopback addresses work without one");
            });
        }
        return this;
    }

    List<Endpoint> endpoints() {
        return endpoints;
    }

    /** Whether the address is the default, because the environment didn't specify any. */
    boolean hasDefaultAddress() {
        return origin != null && origin.endpoints == null;
    }

    /** The number of slots of a cluster; 0 in single mode. */
    int slotCount() {
        return fingerprint == null ? 0 : endpoints.size();
    }

    /** {@code null} in single mode. */
    byte[] fingerprint() {
        return fingerprint;
    }

    byte[] token() {
        return token.bytes();
    }

    /** See {@link ClientToken#replace}. All brokers with these options share the new token. */
    boolean replaceToken(byte[] refused) {
        return token.replace(refused);
    }

    /** {@code null} without TLS. */
    TlsOptions tls() {
        return tls;
    }

    int pendingCountMax() {
        return pendingCountMax;
    }

    /** {@code null} for threads of the broker. */
    Executor callbackExecutor() {
        return callbackExecutor;
    }

    /** {@code null} without a listener. */
    BrokerListener listener() {
        return listener;
    }

    /** {@code null} if the broker sends no name. */
    String clientName() {
        return clientName.checked();
    }
}
