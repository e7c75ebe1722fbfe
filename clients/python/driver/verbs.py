"""All verbs that the two drivers share."""

from driver import calls, history

CALLS = calls.CALLS | history.CALLS
ITERATIONS = calls.ITERATIONS | history.ITERATIONS
