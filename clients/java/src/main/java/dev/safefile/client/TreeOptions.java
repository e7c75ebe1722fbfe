package dev.safefile.client;

import dev.safefile.v1.TreeProgress;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** Options of a large transaction. Conditions belong to its steps, and it has no deadline. */
public final class TreeOptions extends AbstractChangeOptions<TreeOptions> {
    BiConsumer<Long, Long> onSent = (sentBytes, totalBytes) -> {};
    Consumer<TreeProgress> onStage = progress -> {};

    TreeOptions() {}

    /** Called after each chunk with the bytes that were sent, those of earlier attempts included, and the total. */
    public TreeOptions onSent(BiConsumer<Long, Long> tell) {
        onSent = tell;
        return this;
    }

    /** Called every few seconds while the server is at work. */
    public TreeOptions onStage(Consumer<TreeProgress> tell) {
        onStage = tell;
        return this;
    }
}
