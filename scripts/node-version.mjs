// Imported first by every script: says what is wrong before newer syntax or a missing function does.
// Must itself load on any Node that has ES modules, and so must what the scripts import beside it.
const wanted = 26

if (Number.parseInt(process.versions.node, 10) < wanted) {
  console.error(
    `Caskade needs Node ${wanted} or newer; this is Node ${process.versions.node} (${process.execPath}).\n` +
      `Install a current release from https://nodejs.org/, or with nvm: nvm install ${wanted}`,
  )
  process.exit(1)
}
