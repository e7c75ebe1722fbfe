package dev.safefile.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import dev.safefile.v1.FileChange;
import dev.safefile.v1.FileOpsServiceGrpc;
import dev.safefile.v1.WatchFilesRequest;
import dev.safefile.v1.WatchFilesResponse;
import dev.safefile.v1.WatchGap;
import dev.safefile.v1.WatchHeartbeat;
import io.grpc.stub.StreamObserver;
import java.io.IOException;
import org.junit.jupiter.api.Test;

class ChangeWatchTest {
    @Test
    void changesBeginAtTheCallAndResume() {
        try (Place p = new Place()) {
            p.put("before", "");
            WatchedChange first;
            try (ChangeWatch changes = p.client.changes(p.directory)) {
                p.put("a", "");
                p.put("b", "");
                first = changes.iterator().next();
            }
            assertEquals(p.at("a"), first.revision().getPath());
            try (ChangeWatch changes = p.client.changes(p.directory, o -> o.resumeToken(first.resumeToken()))) {
                assertEquals(p.at("b"), changes.iterator().next().revision().getPath());
            }
        }
    }

    @Test
    void aGapEndsTheChanges() throws IOException {
        var files = new FileOpsServiceGrpc.FileOpsServiceImplBase() {
            @Override
            public void watchFiles(WatchFilesRequest request, StreamObserver<WatchFilesResponse> events) {
                var event = WatchFilesResponse.newBuilder();
                events.onNext(event.setHeartbeat(WatchHeartbeat.getDefaultInstance())
                        .setResumeToken("1")
                        .build());
                events.onNext(event.setGap(WatchGap.getDefaultInstance())
                        .setResumeToken("2")
                        .build());
                events.onNext(event.setChange(FileChange.getDefaultInstance())
                        .setResumeToken("3")
                        .build());
            }
        };
        try (FakeServer server = new FakeServer(files);
                ChangeWatch watch = server.client.changes("")) {
            var changes = watch.iterator();
            assertEquals(
                    "2",
                    assertThrows(SafefileException.class, changes::next)
                            .metadata()
                            .get("resume_token"));
            assertFalse(changes.hasNext());
        }
    }
}
