// `npm run api-reference -- [DIRECTORY]`: writes the API reference of the published packages, with TypeDoc.
import '../node-version.mjs'
import { readFileSync } from 'node:fs'
import { join, normalize, resolve } from 'node:path'
import { root } from '../pnpm.mjs'
import { compile, install } from '../prepare.mjs'
import { published } from '../tarballs.mjs'

const [given, ...more] = process.argv.slice(2)
if (given?.startsWith('-') || more.length > 0) {
  console.log('npm run api-reference -- [DIRECTORY]   writes the API reference into it; default: api-reference')
  process.exit(given === '--help' ? 0 : 2)
}
const out = given === undefined ? join(root, 'api-reference') : resolve(process.env.INIT_CWD ?? '', given)

const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))

/** The name under which users import each public entry point, by the path of its declaration file. */
const moduleNames = new Map(
  published.flatMap(({ path, name, exports, publishConfig }) =>
    Object.keys(publishConfig?.exports ?? exports)
      .filter((entry) => entry !== './package.json' && !entry.startsWith('./internal'))
      .map((entry) => [join(root, path, exports[entry].types), name + entry.slice(1)]),
  ),
)

/** The home page links to the modules in the order of the navigation. */
const homePath = join(root, 'scripts/api-reference/home.md')
const mainModules = Array.from(readFileSync(homePath, 'utf8').matchAll(/\{@link "?([^"!]+)"?! /g), ([, name]) => name)
/** @type {(path: string) => number} */
const rankOf = (path) => [...mainModules, moduleNames.get(path)].indexOf(moduleNames.get(path))

install(['@caskade/scripts', '@caskade/api-reference', ...published.map(({ path }) => `{./${path}}...`)])
for (const { path } of published) compile(path)

const { Application, Comment, CommentTag, Converter, ReflectionKind, TSConfigReader } = await import('typedoc')
const entryPoints = [...moduleNames.keys()]
  .sort((a, b) => rankOf(a) - rankOf(b))
  .map((path) => path.replaceAll('\\', '/'))
const application = await Application.bootstrap(
  {
    name: `Caskade ${version}`,
    entryPoints,
    tsconfig: join(root, 'scripts/api-reference/tsconfig.json'),
    readme: homePath,
    sortEntryPoints: false,
    groupOrder: ['Packages', 'Functions', '*', 'Advanced'],
    navigation: { includeGroups: true, includeFolders: false },
    // The declaration files are not in the repository, so links to them would lead nowhere.
    disableSources: true,
    excludeExternals: true,
    validation: { notExported: false, invalidLink: true },
    // The directory is the user's choice, and may hold other files.
    cleanOutputDir: given === undefined,
    logLevel: 'Warn',
  },
  [new TSConfigReader()],
)
application.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
  if (!reflection.kindOf(ReflectionKind.Module)) return
  const { fileName } = context.getSymbolFromReflection(reflection).declarations[0]
  reflection.name = moduleNames.get(normalize(fileName))
  reflection.comment ??= new Comment()
  reflection.comment.blockTags.push(new CommentTag('@group', [{ kind: 'text', text: 'Packages' }]))
})

const project = await application.convert()
if (project !== undefined) {
  application.validate(project)
  await application.generateDocs(project, out)
}
if (project === undefined || application.logger.hasErrors() || application.logger.hasWarnings()) process.exit(1)
console.log(`The API reference is in ${join(out, 'index.html')}`)
