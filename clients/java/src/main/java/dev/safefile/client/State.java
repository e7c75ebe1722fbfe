package dev.safefile.client;

import com.google.protobuf.ByteString;
import dev.safefile.v1.FileInfo;
import java.util.Collections;
import java.util.List;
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

    /** The named paths that hold nothing. */
    public List<String> missing() {
        return missing;
    }

    /** A watch from this token misses no change after the state. */
    public String resumeToken() {
        return resumeToken;
    }
}
