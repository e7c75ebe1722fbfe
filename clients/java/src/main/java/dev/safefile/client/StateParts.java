package dev.safefile.client;

import dev.safefile.v1.FileInfo;
import dev.safefile.v1.FileType;
import dev.safefile.v1.ReadFilesRequest;
import dev.safefile.v1.ReadFilesResponse;
import dev.safefile.v1.StateEntry;
import dev.safefile.v1.StateTrailer;
import io.grpc.Status;
import java.text.Normalizer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;

/** Collects and checks the messages of one state. */
final class StateParts {
    private final ReadFilesRequest request;
    private final List<StateEntry.Builder> entries = new ArrayList<>();
    private StateTrailer trailer;

    StateParts(ReadFilesRequest request) {
        this.request = request;
    }

    boolean isWhole() {
        return trailer != null;
    }

    boolean hasBegun() {
        return isWhole() || !entries.isEmpty();
    }

    void add(ReadFilesResponse message) {
        if (trailer != null) throw broken("went on after its end");
        if (message.hasTrailer()) trailer = message.getTrailer();
        for (StateEntry entry : message.getEntriesList()) {
            if (Download.crc32c(entry.getData()) != entry.getCrc32C()) throw broken("was damaged on the way");
            if (!entry.getContinued()) entries.add(entry.toBuilder().clearData());
            if (entries.isEmpty()) throw broken("began within a file");
            StateEntry.Builder last = entries.get(entries.size() - 1);
            last.setData(last.getData().concat(entry.getData()));
        }
    }

    State state() {
        var files = new TreeMap<String, State.Entry>();
        List<String> missing = applyTo(files);
        return new State(files, missing, trailer.getResumeToken(), request.hasTree() ? request.getTree() : null);
    }

    /** Changes the files of the state in `changed_since` into those of this one, and returns its token. */
    String applyToFollowed(SortedMap<String, State.Entry> files) {
        applyTo(files);
        String tree = request.getTree();
        State.Entry root = files.getOrDefault(tree, files.get(Normalizer.normalize(tree, Normalizer.Form.NFC)));
        if (root != null && root.file().getType() == FileType.FILE_TYPE_SYMLINK)
            throw State.noContent(tree, root.file());
        return trailer.getResumeToken();
    }

    /** Returns the named paths that are missing. */
    private List<String> applyTo(SortedMap<String, State.Entry> files) {
        if (trailer == null) throw broken("was cut short");
        if (!request.hasTree() && entries.size() != request.getPathsCount()) {
            throw broken("did not have one entry for each path");
        }
        if (!trailer.getDelta()) files.clear();
        List<String> missing = new ArrayList<>();
        for (int at = 0; at < entries.size(); at++) {
            StateEntry.Builder entry = entries.get(at);
            String path = request.hasTree() ? entry.getPath() : request.getPaths(at);
            FileInfo file = entry.getFile();
            boolean hasContent = file.getType() == FileType.FILE_TYPE_FILE && !request.getWithoutContents();
            if (entry.getData().size() != (hasContent ? file.getSizeBytes() : 0))
                throw broken("came with a wrong number of bytes for " + path);
            if (entry.hasFile()) files.put(path, new State.Entry(file, entry.getData()));
            else if (request.hasTree()) files.remove(path);
            else missing.add(path);
        }
        return missing;
    }

    private static SafefileException broken(String what) {
        return Failures.own(Status.Code.DATA_LOSS, "The state " + what + ". Read the files again.", Map.of(), null);
    }
}
