package dev.safefile.client;

/** Options of a listing of incidents. */
public final class IncidentsOptions extends AbstractCallOptions<IncidentsOptions> {
    private static final int PAGE_SIZE = 1_000;

    boolean unresolvedOnly;
    int pageSize = PAGE_SIZE;

    IncidentsOptions() {}

    /** List only incidents that are not resolved. */
    public IncidentsOptions unresolvedOnly(boolean value) {
        unresolvedOnly = value;
        return this;
    }

    /** Incidents per page. Default 1,000. */
    public IncidentsOptions pageSize(int incidents) {
        pageSize = incidents;
        return this;
    }
}
