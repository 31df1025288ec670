packages:
  - packages/*
  - apps/*
  - bench
  - bench/peers
  - test
  - scripts
  - scripts/api-reference

catalog:
  # Version 13 needs Node 22.
  "@apidevtools/swagger-parser": ^12.1.0
  "@arethetypeswrong/cli": ^0.18.5
  # Releases from January 2027 on need Node 22.
  "@aws-sdk/client-s3": ~3.1194.0
  "@aws-sdk/credential-provider-node": ~3.973.2
  "@smithy/core": ^3.43.2
  "@biomejs/biome": 2.6.8
  # Version 3 needs Node 22, and changesets/action@v2.
  "@changesets/cli": ^2.31.1
  "@changesets/read": ^0.6.7
  "@fastify/rate-limit": ^11.3.0
  "@fastify/type-provider-typebox": ^6.3.0
  "@oazapfts/runtime": ^1.2.0
  "@peculiar/x509": ^3.1.0
  "@socket.io/redis-adapter": ^8.3.0
  "@socket.io/redis-streams-adapter": ^0.3.1
  # Version 10 needs Node 22.
  "@stryker-mutator/api": ~9.6.1
  "@stryker-mutator/core": ~9.6.1
  "@stryker-mutator/instrumenter": ~9.6.1
  "@stryker-mutator/vitest-runner": ~9.6.1
  "@types/node": ^20.19.0
  "@keyv/test-suite": ^2.1.2
  "@xterm/headless": ^6.0.0
  abstract-level: ^3.1.1
  ajv: ^8.21.0
  ajv-draft-04: ^1.0.0
  # Exactly: CI compares what it compiles with the committed kernel.
  assemblyscript: 0.28.20
  axe-core: ^4.14.1
  axios: ^1.13.0
  bee-queue: ^2.0.0
  benny: ^3.7.1
  bull: ^4.16.5
  bullmq: ^6.9.0
  bloom-filters: ^3.0.4
  cache-manager: ^7.2.9
  classic-level: ^3.0.0
  cli-progress: ^3.12.0
  "@types/cli-progress": ^3.11.6
  commander: ^14.0.3
  connect-redis: ^9.0.0
  content-type: ^2.1.0
  crc-32: ^1.2.2
  csv-parse: ^7.0.3
  csv-stringify: ^6.9.0
  dockerfile-utils: ^0.16.3
  express: ^5.2.0
  express-rate-limit: ^8.7.6
  express-session: ^1.19.0
  fast-check: ^4.10.2
  fastify: ^5.12.8
  graphql: ^16.11.0
  graphql-redis-subscriptions: ^2.7.0
  hdr-histogram-js: ^3.0.1
  ioredis: ^6.0.0
  keyv: ^5.6.0
  knip: ^6.44.2
  koffi: ^3.3.4
  lmdb: ^3.5.6
  lz4-napi: ^2.10.0
  negotiator: ^1.1.0
  "@types/negotiator": ^0.6.4
  oazapfts: ^7.5.0
  picocolors: ^1.1.1
  pino: ^10.4.0
  playwright-core: ^1.66.1
  preact: ^11.3.0
  prom-client: ^15.1.3
  publint: ^0.3.25
  rate-limit-redis: ^6.0.1
  rate-limiter-flexible: ^11.6.2
  redis: ^6.3.1
  redis-semaphore: ^5.8.0
  redlock: ^4.2.0
  reflect-metadata: ^0.2.2
  rolldown: ^1.2.19
  socket.io: ^4.8.4
  socket.io-client: ^4.8.4
  tape: ^5.10.2
  turbo: ^2.11.11
  typebox: ^1.0.0
  typedoc: ^0.28.20
  typescript: 7.0.2
  # Exactly: the server uses its WebAssembly build of llhttp, which is no public API.
  undici: 7.30.5
  unstorage: ^1.17.6
  uplot: ^1.6.32
  # Later versions need Node 22.
  verdaccio: ~6.8.0
  vite: ^8.3.8
  vitest: ^4.1.12
  # Exactly: the server uses its WebAssembly file without its JavaScript.
  wasmoon-lua5.1: 1.18.10
  yaml: ^2.9.1

catalogs:
  # TypeDoc needs the JavaScript API of the compiler, which TypeScript 7 lacks.
  typedoc:
    typescript: ~6.0.2

# Never ask before node_modules is laid out anew: there may be no terminal.
confirmModulesPurge: false

# No install script runs: each of these brings a prebuilt binary, except better-sqlite3 (see bench/peers).
onlyBuiltDependencies: []
ignoredBuiltDependencies:
  - "@nxtedition/rocksdb"
  - better-sqlite3
  - classic-level
  - koffi
  - lmdb
  - msgpackr-extract

overrides:
  # Later versions of these, or of their dependencies, refuse Node 20.
  light-my-request>cookie: ^1.0.2
  knip>strip-json-comments: ~5.0.3
  cache-manager>@cacheable/utils: 2.5.0
  # Of no use to the tests that we run.
  "@keyv/test-suite>@vitest/coverage-v8": "-"
  "@keyv/test-suite>sqlite3": "-"

# The root has no dependencies of its own: npm refuses the versions `catalog:`, and `npm install` has to work there. These
# are dependencies of scripts/package.json, and pnpm also links them into the root's node_modules.
publicHoistPattern:
  - "@arethetypeswrong/cli"
  - "@biomejs/biome"
  - "@changesets/cli"
  - knip
  - publint
  - rolldown
  - turbo
  - typescript
  - vitest
