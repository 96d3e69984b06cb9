#!/usr/bin/env node
/**
 * The start of the installed command. Node's compile cache only serves modules that load after the cache is turned on.
 */
import Module from "node:module"

// Runtimes other than Node.js may lack this function.
Module.enableCompileCache?.()
await import("./main.ts")
