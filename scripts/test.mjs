// Starts the runner of the tests, which is in scripts/test. Run `make build` first.
import "../dist/scripts/test/main.js";
