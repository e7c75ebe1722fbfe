/** Classifies environment variables: settings, misspelled settings, and variables meant for other programs. */

/** SAFEFILE_ variables that are valid but are not settings. Clients, tests and the startup code read them. */
const NOT_SETTINGS =
  /^SAFEFILE_(CONFIG|ADDRESS|PROFILE|TOKEN_FILE|VOLUME|LOCK_ID|FENCING_TOKEN|TRACE_CONSOLE|TEST_.*|DEMO_.*)$/;
/**
 * Matches the `NAME=value` of variables that Kubernetes injects, such as SAFEFILE_SERVICE_HOST. Every pod gets them if
 * its namespace has a service called safefile or safefile-something.
 */
const OF_SERVICE =
  /^SAFEFILE_(.+_)?(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_\d+_[A-Z]+(_(PROTO|PORT|ADDR))?)=|_PORT=[a-z]+:/;

export const variableOf = (key: string): string =>
  `SAFEFILE_${key.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;

/** Whether a variable that names no setting is probably a misspelled one. The replica then refuses to start. */
export const isMeantForUs = (variable: string, text: string): boolean =>
  variable.startsWith("SAFEFILE_") && !NOT_SETTINGS.test(variable) && !OF_SERVICE.test(`${variable}=${text}`);
