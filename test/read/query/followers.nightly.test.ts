import { testFollowers } from "./followers.js";

testFollowers(5);
