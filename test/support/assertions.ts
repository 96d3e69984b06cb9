/**
 * Chai wraps each assertion in proxies, which catch typos in chains such as `.to.be.true`. These tests have no such chains, and in a
 * property test the proxies can cost more than the code under test.
 */
import { chai } from "vitest"

chai.config.useProxy = false
