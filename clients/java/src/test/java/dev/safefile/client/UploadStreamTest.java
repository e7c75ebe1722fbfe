package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNotSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.UploadFileRequest;
import java.io.ByteArrayInputStream;
import java.io.FilterInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.NoSuchFileException;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.Test;

class UploadStreamTest {
    private static final int CHUNK_BYTES = 256 * 1024;

    private static byte[] random(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    @Test
    void contentOfAnySizeComesBack() throws IOException {
        try (Place p = new Place()) {
            for (int size : new int[] {0, CHUNK_BYTES, 3 * CHUNK_BYTES + 1}) {
                try (UploadStream out = p.client.newOutputStream(p.at("a"))) {
                    out.write(random(size));
                    assertEquals(size, out.commit().getFile().getSizeBytes());
                    assertThrows(IOException.class, () -> out.write(1));
                }
                try (InputStream in = p.client.newInputStream(p.at("a"))) {
                    assertArrayEquals(random(size), in.readAllBytes());
                }
            }
            p.client.writeStream(p.at("z"), out -> {
                try (var zipped = new GZIPOutputStream(out)) {
                    zipped.write(random(2 * CHUNK_BYTES));
                }
            });
            try (var in = new GZIPInputStream(p.client.newInputStream(p.at("z")))) {
                assertArrayEquals(random(2 * CHUNK_BYTES), in.readAllBytes());
            }
        }
    }

    @Test
    void nothingIsCommittedAfterAnExceptionOrWithoutCommit() {
        try (Place p = new Place()) {
            p.put("a", "old");
            for (int size : new int[] {1, 2 * CHUNK_BYTES}) {
                UploadStream.Producer failing = out -> {
                    try (out) {
                        out.write(random(size));
                        throw new IllegalStateException("the producer failed");
                    }
                };
                assertThrows(IllegalStateException.class, () -> failing.writeTo(p.client.newOutputStream(p.at("a"))));
                assertThrows(IllegalStateException.class, () -> p.client.writeStream(p.at("a"), failing));
                var forgotten = assertThrows(IOException.class, () -> {
                    try (OutputStream out = p.client.newOutputStream(p.at("a"))) {
                        out.write(random(size));
                    }
                });
                assertTrue(forgotten.getMessage().contains("without commit()"));
            }
            assertEquals(1, p.client.stat(p.at("a")).getRevision());
        }
    }

    @Test
    void failuresAreThoseOfJavaNio() throws IOException {
        try (Place p = new Place()) {
            var missing = assertThrows(NoSuchFileException.class, () -> p.client.newInputStream(p.at("a")));
            assertEquals(p.at("a"), missing.getFile());
            assertInstanceOf(SafefileException.class, missing.getCause());
            p.put("a", "old");
            // A PrintStream hides the failures of its writes.
            UploadStream.Producer hiding = out -> new PrintStream(out).writeBytes(random(8 * CHUNK_BYTES));
            assertThrows(
                    FileAlreadyExistsException.class,
                    () -> p.client.writeStream(p.at("a"), hiding, o -> o.ifRevision(0)));
            InputStream closed = p.client.newInputStream(p.at("a"));
            closed.close();
            assertThrows(IOException.class, closed::read);
        }
    }

    @Test
    void anUploadFillsOneBuffer() throws IOException {
        try (Place p = new Place()) {
            byte[] content = random(8 * CHUNK_BYTES + 1);
            Set<byte[]> buffers = new HashSet<>();
            p.client.upload(p.at("a"), UploadSource.once(new FilterInputStream(new ByteArrayInputStream(content)) {
                @Override
                public int read(byte[] target, int offset, int length) throws IOException {
                    buffers.add(target);
                    return super.read(target, offset, length);
                }
            }));
            assertEquals(1, buffers.size());
            p.client.changeTree(tx -> tx.write(p.at("b"), UploadSource.of(content)));
            for (String name : List.of("a", "b"))
                assertArrayEquals(content, p.client.read(p.at(name)).bytes());
        }
    }

    @Test
    void aBufferThatGrpcStillHoldsIsNotFilledAgain() throws IOException {
        // The call waits for its token, so gRPC keeps the message.
        CompletableFuture<String> token = new CompletableFuture<>();
        try (FakeServer server = new FakeServer();
                SafefileClient client = SafefileClient.of(
                        o -> o.addresses(List.of(server.address())).token(token::join))) {
            var call = client.connection.messages(
                    FileOpsServiceGrpc.getUploadFileMethod(), io.grpc.CallOptions.DEFAULT, 1);
            call.send(UploadFileRequest.getDefaultInstance());
            byte[] buffer = new byte[1];
            assertNotSame(buffer, call.reusable(buffer));
            call.cancel();
        } finally {
            token.complete("t");
        }
    }
}
