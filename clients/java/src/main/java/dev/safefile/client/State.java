package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.FileInfo;
import dev.safefile.v1.FileType;
import io.grpc.Status;
import java.text.Normalizer;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** Files as they were at one moment: with all of a transaction or deploy, or with none of it. It is immutable. */
public final class State {
    static final State EMPTY = new State(new TreeMap<>(), List.of(), "", "");

    /**
     * What a path holds.
     *
     * @param content the bytes of a regular file; empty for other types, and with `withoutContents`
     */
    public record Entry(FileInfo file, ByteString content) {}

    private final SortedMap<String, Entry> files;
    private final List<String> missing;
    private final String resumeToken;
    /** The tree that was read, or null for named paths. */
    private final String tree;

    State(SortedMap<String, Entry> files, List<String> missing, String resumeToken, String tree) {
        this.tree = tree;
        this.files = Collections.unmodifiableSortedMap(files);
        this.missing = List.copyOf(missing);
        this.resumeToken = resumeToken;
    }

    /** The entries by their whole paths. Named paths are spelled as they were given. */
    public SortedMap<String, Entry> files() {
        return files;
    }

    /**
     * A content as text; empty for a missing file. A link, a directory, and a path that the read did not cover throw
     * PATH_INVALID. Bytes that are not UTF-8 throw an IllegalArgumentException.
     */
    public Optional<String> text(String path) {
        Entry found = files.get(path);
        if (found == null) {
            checkMissing(path);
            return Optional.empty();
        }
        if (found.file.getType() != FileType.FILE_TYPE_FILE || found.content.size() != found.file.getSizeBytes()) {
            throw noContent(path, found.file);
        }
        if (!found.content.isValidUtf8()) throw new IllegalArgumentException(path + " is not UTF-8: use its content");
        return Optional.of(found.content.toStringUtf8());
    }

    /** Throws unless the read has shown that nothing is at this path. */
    private void checkMissing(String path) {
        if (missing.contains(path)) return;
        checkSpelling(path);
        if (tree == null) throw invalid(path, "is not among the paths that were read. Name it in the read");
        if (!tree.isEmpty() && !(path + "/").startsWith(tree + "/")) {
            String advice = "Give the whole path from the volume's root";
            throw invalid(path, "is outside the tree " + tree + " that was read. " + advice);
        }
        for (int end = path.indexOf('/'); end >= 0; end = path.indexOf('/', end + 1)) {
            Entry above = files.get(path.substring(0, end));
            if (above != null && above.file.getType() == FileType.FILE_TYPE_SYMLINK) {
                throw noContent(path.substring(0, end), above.file);
            }
        }
    }

    /** Throws if the service would never spell a path so. */
    private static void checkSpelling(String path) {
        if (path.startsWith("/")) throw invalid(path, "is absolute; give it relative to the volume's root");
        if (!Collections.disjoint(List.of(path.split("/", -1)), List.of("", ".", ".."))) {
            throw invalid(path, "has a component that is empty, . or ..; leave that out");
        }
        if (path.chars().anyMatch(Character::isISOControl)) throw invalid(path, "has a control character");
        if (!Normalizer.isNormalized(path, Normalizer.Form.NFC)) {
            throw invalid(path, "is not in Unicode normal form NFC");
        }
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
        return invalid(path, problem);
    }

    private static SafefileException invalid(String path, String problem) {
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
