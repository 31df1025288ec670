#!/usr/bin/env node
// Workspace entry point, which pnpm can link before `dist` is built. The published package uses `publishConfig.bin`.
import { fileURLToPath } from 'node:url'

// Make the real entry point the main program, since only then does a node restart itself with V8 flags.
process.argv[1] = fileURLToPath(new URL('../dist/bin/caskade.js', import.meta.url))
await import('../dist/bin/caskade.js')
