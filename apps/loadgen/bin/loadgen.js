#!/usr/bin/env node
// The command in a workspace, where pnpm links it before `dist` exists. The published package uses `publishConfig.bin`.
import '../dist/bin/loadgen.js'
