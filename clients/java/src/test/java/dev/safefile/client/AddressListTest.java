package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class AddressListTest {
    @Test
    void addressesOfIpv6ArePartOfATarget() {
        URI target = URI.create(AddressList.target(List.of("[::1]:7420", "10.0.0.1:7421")));
        assertEquals("/[::1]:7420,10.0.0.1:7421", target.getPath());
        SafefileClient.of("[::1]:7420").close();
    }

    @Test
    void anAddressThatAcceptsAndNeverAnswersIsSkipped() throws Exception {
        try (ServerSocket frozen = new ServerSocket(0, 8, InetAddress.getByName("127.0.0.1"));
                FakeServer fake = new FakeServer();
                SafefileClient client = fake.client("127.0.0.1:" + frozen.getLocalPort(), fake.address())) {
            var error =
                    CompletableFuture.supplyAsync(() -> assertThrows(SafefileException.class, () -> client.stat("a")));
            try (Socket silent = frozen.accept()) {
                // The client has begun its handshake, and waits for the answer.
                assertTrue(silent.getInputStream().read() >= 0);
                // The second server has no services, so this code shows that it was reached.
                assertEquals(Status.Code.UNIMPLEMENTED, error.get().code());
            }
        }
    }

    @Test
    void anAddressThatMayHoldASecretIsNotShown() {
        for (String text : List.of(
                "https://me:hunter2@localhost:1", "dns:///me:hunter2,x@localhost:1", "localhost:1?token=hunter2")) {
            IllegalArgumentException refusal =
                    assertThrows(IllegalArgumentException.class, () -> AddressList.target(List.of(text.split(","))));
            assertFalse(refusal.getMessage().contains("hunter2"), refusal::getMessage);
        }
    }

    @Test
    void aMalformedAddressIsNamedAtOnce() {
        for (String address : List.of(
                "",
                "localhost",
                "localhost:",
                ":7420",
                "http://localhost:7420",
                "localhost:7420/path",
                "localhost:x",
                "localhost:0",
                "localhost:99999",
                "local host:7420")) {
            IllegalArgumentException refusal =
                    assertThrows(IllegalArgumentException.class, () -> SafefileClient.of(address), address);
            assertTrue(refusal.getMessage().startsWith("\"" + address + "\" is no host:port"), refusal::getMessage);
        }
    }

    @Test
    void plainTextStaysHereOnlyIfAllAddressesAreLoopbackAddresses() {
        assertTrue(AddressList.isLocal(List.of("127.0.0.1:7420", "localhost:7420", "[::1]:7420")));
        assertTrue(AddressList.isLocal(List.of("dns:///localhost:7420")));
        assertFalse(AddressList.isLocal(List.of("127.0.0.1:7420", "0.0.0.0:7420")));
        assertFalse(AddressList.isLocal(List.of("localhost.example:7420")));
    }
}
