/**
 * How many operations of this process the lane has finished, how many on the volume's thread, and with a kept baton; and
 * how many of its prefills were wrong.
 */
export const fastPathCounts = { finished: 0, onThread: 0, kept: 0, wrongPrefills: 0 };
