export const EXIT_FAILED = 1;
/** The work is done, but for what the output names. The command has the same code for that. */
export const EXIT_PARTIAL = 7;
/** EX_UNAVAILABLE: the start was refused for a cause that may pass by itself, such as a taken port; start it again. */
export const EXIT_UNAVAILABLE = 69;
/** EX_SOFTWARE of sysexits(3): the replica stopped because it could not uphold a guarantee; start it again. */
export const EXIT_LEFT = 70;
/**
 * EX_TEMPFAIL: the shutdown was cut short by a second SIGINT or a timeout. Another replica resolves the unfinished
 * operations, and brings the history root and the mirror up to date.
 */
export const EXIT_CUT_OFF = 75;
/** EX_CONFIG: the operator has to change something; another start would fail in the same way. */
export const EXIT_CONFIG = 78;
