package dev.safefile.client;

import dev.safefile.v1.ContentHeader;
import dev.safefile.v1.FileInfo;
import io.grpc.Context;
import io.grpc.Status;
import java.util.Map;

/** What a download needs to go on after its stream broke. `context` is the one in which it was opened. */
record Resumption(String path, Retry retry, Context context, Opener opener) {
    /** Opens a range of the path. Revision 0 is the live file. */
    interface Opener {
        Download open(long revision, ReadOptions range);
    }

    /** Opens the content from `at` on, after a pause. Throws when the failure allows no other attempt. */
    Download after(SafefileException failure, ContentHeader header, long at) {
        long limit = header.getOffset() + header.getSizeBytes() - at;
        // A limit of zero would mean all the rest, so an offset behind every file asks for the trailer alone.
        ReadOptions range =
                new ReadOptions().offset(limit == 0 ? Upload.OFFSET_MAX : at).limit(limit);
        Context before = context.attach();
        try {
            retry.after(failure);
            if (header.hasFile()) return restOf(header.getFile(), range);
            long revision = header.getRevision().getRevision();
            // A revision that is read through a deployed path has no number, and 0 would open the live file.
            if (revision != 0) return opener.open(revision, range);
            String problem = "The connection broke, and the download of " + path + " cannot resume. Read it again.";
            throw Failures.own(Status.Code.ABORTED, problem, Map.of("path", path), null);
        } finally {
            context.detach(before);
        }
    }

    /** The live file comes first, because the server reads a revision from its first byte. */
    private Download restOf(FileInfo file, ReadOptions range) {
        try {
            Download live = opener.open(0, range);
            if (live.file().map(FileInfo::getEtag).orElse("").equals(file.getEtag())) return live;
            live.close();
        } catch (SafefileException failure) {
            if (failure.code() != Status.Code.NOT_FOUND) throw failure;
        }
        if (file.getRevision() != 0) return opener.open(file.getRevision(), range);
        String problem = path + " was changed by another program while the connection was broken. Read it again.";
        throw Failures.own(Status.Code.ABORTED, problem, Map.of("path", path), null);
    }
}
