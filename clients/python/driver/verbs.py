"""All verbs that the two drivers share."""

from driver import calls, history, past, states, trees

CALLS = calls.CALLS | history.CALLS | past.CALLS | states.CALLS | {"changeTree": trees.change_tree}
ITERATIONS = calls.ITERATIONS | history.ITERATIONS | past.ITERATIONS
