/** Debian's Prometheus and promtool. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fromDebian } from '../connectors/servers/install.ts'
import { host, responds, Server } from '../connectors/servers/server.ts'
import { run } from '../support/run.ts'

export interface Series {
  readonly metric: Readonly<Record<string, string>>
  readonly value: readonly [time: number, value: string]
}

const program = async (name: string) => `${await fromDebian('prometheus')}/usr/bin/${name}`

export async function promtool(args: readonly string[], input = ''): Promise<string> {
  return run(await program('promtool'), args, { input })
}

/** `files` are by name, and include `prometheus.yml`. */
export function startPrometheus(files: Readonly<Record<string, string>>) {
  return Server.create('prometheus', {}, async (server) => {
    const address = `${host}:${await server.reservePort()}`
    for (const [name, text] of Object.entries(files))
      await writeFile(join(server.directory, name), text)
    const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=data']
    await server.launch({
      commands: [[await program('prometheus'), ...flags, `--web.listen-address=${address}`]],
      isReady: () => responds(`http://${address}/-/ready`),
    })
    const query = async (query: string): Promise<Series[]> => {
      const url = `http://${address}/api/v1/query?${new URLSearchParams({ query })}`
      const { data, error } = JSON.parse(await (await fetch(url)).text())
      if (error !== undefined) throw new Error(`${query}: ${error}`)
      return data.result
    }
    return { query }
  })
}
