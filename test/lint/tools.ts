/** The checkers of Python, Go and shell, which are installed on first use. */
import { dirname, join } from 'node:path'
import { fromConda, fromGo, fromPyPi } from '../connectors/servers/install.ts'

/** The directory of ruff, mypy, and a Python that has the library's dependencies. */
export async function pythonTools(): Promise<string> {
  const checkers = ['ruff==0.17.9', 'mypy==2.5.0']
  const dependencies = ['grpcio==1.86.1', 'protobuf==7.37.1']
  const stubs = ['types-grpcio==1.86.1.20261226', 'types-protobuf==7.37.0.20261227']
  return dirname(await fromPyPi(...checkers, ...dependencies, ...stubs))
}

export async function staticcheck(): Promise<string> {
  return join(await fromGo('honnef.co/go/tools/cmd/staticcheck@v0.8.2'), 'staticcheck')
}

export async function shellCheck(): Promise<string> {
  return join(await fromConda('shellcheck=0.11.0'), 'bin/shellcheck')
}
