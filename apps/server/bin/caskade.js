#!/usr/bin/env node
// The command in a workspace, where pnpm links it before `dist` exists. The published package uses `publishConfig.bin`.
import { fileURLToPath } from 'node:url'

// A node restarts itself with V8 flags only if it is the main program.
process.argv[1] = fileURLToPath(new URL('../dist/bin/caskade.js', import.meta.url))
await import('../dist/bin/caskade.js')
