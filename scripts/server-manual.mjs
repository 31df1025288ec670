// Run by `prepack` of the server. Copies the pages of the manual, without pictures, to where `caskade manual` reads them.
import { cpSync, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './pnpm.mjs'

const to = join(root, 'apps/server/dist/manual')
const pages = ['docs/**/*.md', '{CHANGELOG,SECURITY}.md', '{apps,packages}/*/README.md']
rmSync(to, { recursive: true, force: true })
for (const page of globSync(pages, { cwd: root })) cpSync(join(root, page), join(to, page))
