package rig.cluster;

import java.io.IOException;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.server.util.Csv;

/** The listeners of one start of a node: those of the test, and one through which the rig has all rights. */
final class Listeners {
    private static final String EXTRA_LISTENER = "RIG";
    private static final String RIG_USER = "rig";
    private static final String PRINCIPAL_BUILDER = "principal.builder.class";
    private static final String PROTOCOL_MAP = "listener.security.protocol.map";

    private final KafkaConfig config;
    private final Ports ports;
    private final Map<String, String> properties;
    private final Map<String, String> protocols = new TreeMap<>();
    private final List<String> bound = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private final List<LoginRelay> relays = new CopyOnWriteArrayList<>();
    private String rigListener = EXTRA_LISTENER;

    Listeners(KafkaConfig config, Ports ports, Map<String, String> properties) {
        this.config = config;
        this.ports = ports;
        this.properties = properties;
        config.effectiveListenerSecurityProtocolMap()
            .forEach((listener, protocol) -> protocols.put(listener.value(), protocol.name));
    }

    /** Rewrites the keys about listeners in the properties, and opens the relays that they need. */
    void configure(boolean isBroker) throws Exception {
        for (String listener : properties.get("listeners").split(",")) {
            String name = listener.substring(0, listener.indexOf(':')).trim().toUpperCase();
            int wantedPort = Integer.parseInt(listener.substring(listener.lastIndexOf(':') + 1).trim());
            int port = ports.of(name, wantedPort);
            if (config.controllerListenerNames().contains(name)) {
                bound.add(address(name, port));
            } else {
                addForClients(name, port);
            }
        }
        if (isBroker && rigListener.equals(EXTRA_LISTENER)) {
            addForRig();
        }
        if (!relays.isEmpty()) {
            properties.remove("security.inter.broker.protocol");
            properties.put("inter.broker.listener.name", rigListener);
            properties.put("sasl.mechanism.inter.broker.protocol", "PLAIN");
        }
        if (hasAuthorizer()) {
            properties.merge("super.users", "User:" + RIG_USER, (others, rig) -> others + ";" + rig);
            properties.put("node.principals", "User:ANONYMOUS");
        }
        properties.keySet().removeIf(key -> key.endsWith(PRINCIPAL_BUILDER));
        properties.put("listeners", String.join(",", bound));
        // A test may compare the text of this key with what it has set, so an unchanged map keeps its order.
        if (!protocols.equals(Csv.parseCsvMap(properties.getOrDefault(PROTOCOL_MAP, "")))) {
            properties.put(PROTOCOL_MAP, protocolMap());
        }
        properties.put("admin.listeners", "");
        if (isBroker) {
            properties.put("advertised.listeners", String.join(",", advertised));
        }
    }

    Connection connect() throws IOException {
        var connection = new Connection(ports.of(rigListener, 0));
        if (rigListener.equals(EXTRA_LISTENER)) {
            connection.logIn(RIG_USER);
        }
        return connection;
    }

    void closeRelays() {
        relays.forEach(relay -> Utils.closeQuietly(relay, "relay"));
    }

    private void addForClients(String name, int port) throws Exception {
        advertised.add(address(name, port));
        String builder = properties.getOrDefault(key(name, PRINCIPAL_BUILDER), properties.get(PRINCIPAL_BUILDER));
        if (builder != null) {
            addBehindRelay(name, port, builder);
            return;
        }
        bound.add(address(name, port));
        if (isPlaintext(name) && !hasAuthorizer()) {
            rigListener = name;
        }
    }

    private void addBehindRelay(String name, int port, String builderClass) throws Exception {
        if (!isPlaintext(name)) {
            throw new Unanswerable(PRINCIPAL_BUILDER + " with TLS or SASL");
        }
        var context = new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name);
        String user = Utils.newInstance(builderClass, KafkaPrincipalBuilder.class).build(context).getName();
        int brokerPort = Ports.unused();
        relays.add(new LoginRelay(port, brokerPort, user));
        bound.add(address(name, brokerPort));
        requireLogin(name, user);
    }

    private void addForRig() {
        String address = address(EXTRA_LISTENER, ports.of(EXTRA_LISTENER, 0));
        bound.add(address);
        advertised.add(address);
        requireLogin(EXTRA_LISTENER, RIG_USER);
    }

    private void requireLogin(String listener, String user) {
        String jaas = "%1$s required username=\"%2$s\" password=\"%3$s\" user_%2$s=\"%3$s\";"
            .formatted(PlainLoginModule.class.getName(), user, Connection.PASSWORD);
        protocols.put(listener, "SASL_PLAINTEXT");
        properties.put(key(listener, "sasl.enabled.mechanisms"), "PLAIN");
        properties.put(key(listener, "plain.sasl.jaas.config"), jaas);
    }

    private String protocolMap() {
        return protocols.entrySet().stream()
            .map(entry -> entry.getKey() + ":" + entry.getValue())
            .collect(Collectors.joining(","));
    }

    private boolean isPlaintext(String listener) {
        return protocols.get(listener).equals("PLAINTEXT");
    }

    private boolean hasAuthorizer() {
        return !properties.getOrDefault("authorizer.class.name", "").isEmpty();
    }

    private static String key(String listener, String suffix) {
        return "listener.name." + listener.toLowerCase() + "." + suffix;
    }

    private static String address(String listener, int port) {
        return listener + "://localhost:" + port;
    }
}
