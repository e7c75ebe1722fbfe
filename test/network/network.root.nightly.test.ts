import { testTwoHosts } from "./two-hosts.js";

testTwoHosts("GlusterFS");
