import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { defineConfig, type Plugin } from 'vite'

/** So that a node need not compress anything. */
const compressed: Plugin = {
  name: 'compressed',
  writeBundle({ dir }, files) {
    for (const path of Object.keys(files).map((name) => join(dir!, name)))
      writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }))
  },
}

// `src/http/page-routes.ts` serves the files by these names.
export default defineConfig({
  base: './',
  logLevel: 'warn',
  plugins: [compressed],
  build: {
    outDir: '../bundle',
    emptyOutDir: true,
    assetsInlineLimit: 0,
    modulePreload: false,
    license: { fileName: 'licenses.md' },
    rolldownOptions: {
      // It would warn on a busy machine.
      checks: { bundlerTimings: false },
      output: { entryFileNames: 'page/[name].js', assetFileNames: 'page/[name][extname]' },
    },
  },
})
