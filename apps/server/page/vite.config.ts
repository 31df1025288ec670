import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { defineConfig, type Plugin } from 'vite'

/** Writes a gzipped copy of each file at build time, so that nodes need not compress anything. */
const compressed: Plugin = {
  name: 'compressed',
  writeBundle({ dir }, files) {
    for (const path of Object.keys(files).map((name) => join(dir!, name)))
      writeFileSync(`${path}.gz`, gzipSync(readFileSync(path), { level: 9 }))
  },
}

// The output file names are fixed, because `src/http/admin/page-routes.ts` serves the files by name.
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
      // Disable the bundler's warning about slow builds, which a busy machine would trigger.
      checks: { bundlerTimings: false },
      output: { entryFileNames: 'page/[name].js', assetFileNames: 'page/[name][extname]' },
    },
  },
})
