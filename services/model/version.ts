/** The version of this software. A test compares it with the manifests of all packages. */
export const VERSION = "0.1.0";
