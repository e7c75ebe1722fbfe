package dev.safefile.client;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Where the service is, and who the caller is. What is not set is null. */
record Access(
        List<String> addresses,
        String serverName,
        Path ca,
        Path certificate,
        Path key,
        Path tokenFile,
        List<String> tokenCommand) {
    static final Access NONE = new Access(null, null, null, null, null, null, null);

    private static final String ADDRESS = "127.0.0.1:7420";

    /**
     * Follows the rules of the command: options and their profile come first, then the variables, then the profile that
     * the file names itself. Nothing is taken from behind the place that has the address. `profile` may be null.
     */
    static Access of(ClientOptions given, String profile, Map<String, String> variables) {
        Profiles profiles = Profiles.ofUser(variables);
        List<String> addresses = given.addresses.isEmpty() ? null : given.addresses;
        Access found = new Access(addresses, given.serverName, given.ca, given.certificate, given.key, null, null);
        if (profile != null) found = found.filled(profiles.named(profile));
        if (found.addresses != null) return found;
        String address = variable(variables, "SAFEFILE_ADDRESS");
        String named = variable(variables, "SAFEFILE_PROFILE");
        String tokenFile = variable(variables, "SAFEFILE_TOKEN_FILE");
        addresses = address == null ? null : List.of(address.split(",", -1));
        Path token = tokenFile == null ? null : Path.of(tokenFile);
        found = found.filled(new Access(addresses, null, null, null, null, token, null));
        if (named != null) found = found.filled(profiles.named(named));
        return found.addresses != null ? found : found.filled(profiles.usual());
    }

    /** Completes the options. Their own token and credentials of gRPC stay. */
    void applyTo(ClientOptions options) {
        options.addresses(addresses == null ? List.of(ADDRESS) : addresses);
        if (options.credentials == null) options.serverName(serverName).ca(ca).certificate(certificate, key);
        if (options.token != null) return;
        // The file is read for each call, because such files are replaced while a program runs.
        if (tokenFile != null) options.token(() -> TextFile.read(tokenFile).strip());
        else if (tokenCommand != null) {
            TokenCommand command = new TokenCommand(tokenCommand);
            // A login may take longer than the deadline of a call.
            command.token();
            options.token(command::token).onRefused = command::refused;
        }
    }

    /** Taken for unset, an empty variable would send the calls to another replica, or as another caller. */
    private static String variable(Map<String, String> variables, String name) {
        String value = variables.get(name);
        if ("".equals(value)) throw new IllegalArgumentException(name + " is empty: give it a value, or unset it");
        return value;
    }

    /** Adds what this lacks. A certificate keeps its own key, and a token excludes another one. */
    private Access filled(Access lower) {
        Access identity = certificate != null || key != null ? this : lower;
        Access token = tokenFile != null || tokenCommand != null ? this : lower;
        return new Access(
                addresses != null ? addresses : lower.addresses,
                serverName != null ? serverName : lower.serverName,
                ca != null ? ca : lower.ca,
                identity.certificate,
                identity.key,
                token.tokenFile,
                token.tokenCommand);
    }
}
