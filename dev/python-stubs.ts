// Usage: npm run python:stubs [-- DIRECTORY]
// Generates the packages naru.v1 and naru.admin.v1 from proto/, by default in clients/python/src.
import { globSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fromPyPi } from '../test/connectors/servers/install.ts'
import { run } from '../test/support/run.ts'
import { root } from '../test/support/sources.ts'

// The stubs reject an older grpcio or protobuf, so pyproject.toml has matching lower bounds.
const generators = ['grpcio-tools==1.86.1', 'mypy-protobuf==5.1.0']
const packages = ['naru/v1', 'naru/admin/v1']

const output = process.argv[2] ?? join(root, 'clients/python/src')
const proto = join(root, 'proto')
const python = await fromPyPi(...generators)
for (const path of packages) rmSync(join(output, path), { recursive: true, force: true })
await run(python, [
  '-m',
  'grpc_tools.protoc',
  `-I${proto}`,
  `--plugin=${join(dirname(python), 'protoc-gen-mypy_grpc')}`,
  ...['python', 'pyi', 'grpc_python', 'mypy_grpc'].map((kind) => `--${kind}_out=${output}`),
  ...globSync(packages.map((path) => join(proto, path, '*.proto'))),
])
