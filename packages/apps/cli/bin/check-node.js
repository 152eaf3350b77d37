// Plain JavaScript without dependencies, so that any version of Node can load it.
const requiredMajor = 26

if (Number.parseInt(process.versions.node, 10) < requiredMajor) {
  console.error(`✗ naru requires Node.js ${requiredMajor} or later, got ${process.versions.node}`)
  process.exit(1)
}
