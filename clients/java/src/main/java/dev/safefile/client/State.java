package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.FileType;
import io.grpc.Status;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** Files as they were at one moment: with all of a transaction or deploy, or with none of it. It is immutable. */
public final class State {
    static final State EMPTY = new State(new TreeMap<>(), List.of(), "");

    /**
     * What a path holds.
     *
     * @param content the bytes of a regular file; empty for other types, and with `withoutContents`
     */
    public record Entry(FileInfo file, ByteString content) {}

    private final SortedMap<String, Entry> files;
    private final List<String> missing;
    private final String resumeToken;

    State(SortedMap<String, Entry> files, List<String> missing, String resumeToken) {
        this.files = Collections.unmodifiableSortedMap(files);
        this.missing = List.copyOf(missing);
        this.resumeToken = resumeToken;
    }

    /** The entries by their whole paths. Named paths are spelled as they were given. */
    public SortedMap<String, Entry> files() {
        return files;
    }

    /**
     * A content as text; empty for a path that the state lacks. A link or directory throws PATH_INVALID, and bytes that
     * are not UTF-8 throw an IllegalArgumentException.
     */
    public Optional<String> text(String path) {
        Entry found = files.get(path);
        if (found == null) return Optional.empty();
        if (found.file.getType() != FileType.FILE_TYPE_FILE || found.content.size() != found.file.getSizeBytes()) {
            throw noContent(path, found.file);
        }
        if (!found.content.isValidUtf8()) throw new IllegalArgumentException(path + " is not UTF-8: use its content");
        return Optional.of(found.content.toStringUtf8());
    }

    /** The error for an entry that must not pass for an empty file or tree. */
    static SafefileException noContent(String path, FileInfo file) {
        String problem =
                switch (file.getType()) {
                    case FILE_TYPE_FILE -> "was read without its content. Read the state with contents";
                    case FILE_TYPE_DIRECTORY -> "is a directory, and has no text. Name a file in it";
                    case FILE_TYPE_SYMLINK -> "is a symbolic link to "
                            + file.getLinkTarget().toStringUtf8()
                            + ", which the service does not resolve. Use the path of its target";
                    default -> "is a special file, and has no text";
                };
        var facts = new SafefileException.Facts(
                "PATH_INVALID", null, Map.of("path", path), List.of(), List.of(), null, null);
        return new SafefileException(Status.Code.INVALID_ARGUMENT, path + " " + problem + ".", facts, null);
    }

    /** The named paths that hold nothing. */
    public List<String> missing() {
        return missing;
    }

    /** A watch from this token misses no change after the state. */
    public String resumeToken() {
        return resumeToken;
    }
}
