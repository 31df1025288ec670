packages:
  - packages/*
  - apps/*
  - bench
  - bench/peers
  - test
  - scripts
  - scripts/api-reference

catalog:
  "@apidevtools/swagger-parser": ^13.1.1
  "@arethetypeswrong/cli": ^0.18.5
  "@aws-sdk/client-s3": ^3.1204.0
  "@aws-sdk/credential-provider-node": ^3.973.5
  "@smithy/core": ^3.45.0
  "@biomejs/biome": 2.6.13
  "@changesets/cli": ^3.2.0
  "@changesets/read": ^1.1.0
  "@fastify/rate-limit": ^11.3.1
  "@fastify/type-provider-typebox": ^6.3.1
  "@oazapfts/runtime": ^1.2.0
  "@peculiar/x509": ^3.2.0
  "@prometheus-io/client": ^0.16.1
  "@socket.io/redis-adapter": ^8.3.0
  "@socket.io/redis-streams-adapter": ^0.3.1
  "@stryker-mutator/api": ^10.3.0
  "@stryker-mutator/core": ^10.3.0
  "@stryker-mutator/instrumenter": ^10.3.0
  "@stryker-mutator/vitest-runner": ^10.3.0
  "@types/node": ^26.6.13
  "@keyv/test-suite": ^2.1.2
  "@xterm/headless": ^6.0.0
  abstract-level: ^3.1.1
  ajv: ^8.21.0
  ajv-draft-04: ^1.0.0
  # Exactly: CI compares what it compiles with the committed kernel.
  assemblyscript: 0.28.21
  axe-core: ^4.14.2
  axios: ^1.13.0
  bee-queue: ^2.0.0
  benny: ^3.7.1
  bull: ^4.16.5
  bullmq: ^6.9.14
  bloom-filters: ^3.0.4
  cache-manager: ^8.0.1
  classic-level: ^3.0.0
  cli-progress: ^3.12.0
  "@types/cli-progress": ^3.11.6
  commander: ^15.1.0
  connect-redis: ^11.0.0
  content-type: ^3.1.1
  crc-32: ^1.2.2
  csv-parse: ^7.0.3
  csv-stringify: ^6.9.0
  dockerfile-utils: ^0.16.3
  express: ^5.2.0
  express-rate-limit: ^8.7.6
  express-session: ^1.19.0
  fast-check: ^5.0.1
  fastify: ^5.12.8
  graphql: ^17.2.0
  graphql-redis-subscriptions: ^2.7.0
  hdr-histogram-js: ^3.0.1
  ioredis: ^6.0.0
  keyv: ^6.3.0
  knip: ^6.63.0
  koffi: ^3.3.4
  lmdb: ^3.5.12
  lz4-napi: ^2.10.0
  negotiator: ^1.1.0
  "@types/negotiator": ^0.6.4
  oazapfts: ^7.5.0
  pino: ^10.4.0
  playwright-core: ^1.66.1
  preact: ^11.3.1
  publint: ^0.3.25
  rate-limit-redis: ^6.0.2
  rate-limiter-flexible: ^11.10.0
  redis: ^6.3.1
  redis-semaphore: ^6.0.0
  redlock: ^4.2.0
  reflect-metadata: ^0.2.2
  rolldown: ^1.2.19
  socket.io: ^4.8.4
  socket.io-client: ^4.8.4
  tape: ^5.10.2
  turbo: ^2.11.20
  typebox: ^1.4.13
  typedoc: ^0.28.20
  typescript: 7.1.2
  # Exactly: the server uses its WebAssembly build of llhttp, which is no public API.
  undici: 8.14.1
  unstorage: ^1.17.6
  uplot: ^1.6.32
  verdaccio: ^6.10.4
  vite: ^8.3.8
  vitest: ^5.1.2
  # Exactly: the server uses its WebAssembly file without its JavaScript. Later builds copy memory without calling an
  # import, so the time limit of a script would not count that work.
  wasmoon-lua5.1: 1.18.10
  yaml: ^2.9.1

catalogs:
  # TypeDoc needs the JavaScript API of the compiler, which TypeScript 7 lacks.
  typedoc:
    typescript: ~6.0.2
  # `caskade/keyv` also supports Keyv 5, which @keyv/test-suite requires.
  keyv-5:
    keyv: ^5.6.0
    keyv-5: npm:keyv@^5.6.0

engineStrict: true
# scripts/prepare.mjs installs only what a command needs.
verifyDepsBeforeRun: false

# No install script runs: each of these brings a prebuilt binary.
allowBuilds:
  "@nxtedition/rocksdb": false
  better-sqlite3: false
  classic-level: false
  koffi: false
  lmdb: false
  msgpackr-extract: false

overrides:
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
