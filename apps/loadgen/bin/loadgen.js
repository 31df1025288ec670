#!/usr/bin/env node
// Workspace entry point, which pnpm can link before `dist` is built. The published package uses `publishConfig.bin`.
import '../dist/bin/loadgen.js'
