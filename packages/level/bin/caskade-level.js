#!/usr/bin/env node
// The command's entry point in the workspace, which pnpm links before `dist` exists. The published package uses
// `publishConfig.bin`.
import '../dist/bin/caskade-level.js'
