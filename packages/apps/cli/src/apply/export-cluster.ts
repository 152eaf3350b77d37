import { exitCodes, Failure, print, warn } from '@naru/cli-kit'
import { withClient } from '@naru/cli-kit/client'
import { exportFile } from './file/export-file.ts'
import { Secrets } from './file/secrets.ts'
import { Findings } from './remote/findings.ts'
import { observe } from './remote/observe.ts'
import { Session, type SessionOptions } from './remote/session.ts'
import { type Section, sections } from './sections.ts'

/** Without `only`, a service that has no URL and is not at its default one is left out. */
export function exportCluster(options: SessionOptions, only: readonly Section[] | undefined) {
  return withClient(options, 'export the cluster', async (client, asFailure) => {
    const session = new Session(client, options, asFailure)
    const absent = only === undefined ? await absentSections(session) : []
    const selected = sections.filter((it) => only?.includes(it) ?? !absent.includes(it))
    const empty = selected.map((section) => {
      const isSingle = section === 'clusterConfigs' || section === 'registry'
      return [section, isSingle ? {} : new Map()]
    })
    const findings = new Findings()
    const reading = { session, findings, secrets: new Secrets({}, () => undefined) }
    const observed = await observe(reading, Object.fromEntries(empty), true)
    const { text, secrets, warnings } = exportFile(observed, selected)
    await print(text)
    for (const warning of [...findings.warnings, ...warnings]) warn(warning)
    const lines = [...secrets].map(([name, purpose]) => `${name}: ${purpose}`)
    if (lines.length > 0) warn('applying the file needs these secrets', lines.join('\n'))
  })
}

async function absentSections(session: Session): Promise<Section[]> {
  const probes = {
    registry: () => session.withRegistry('read the schemas', (registry) => registry.getConfig()),
    connect: () => session.callWorker('list connectors', { path: '/connectors' }),
  }
  const absent: Section[] = []
  for (const service of ['registry', 'connect'] as const) {
    if (session.urlOf(service) !== undefined) continue
    try {
      await probes[service]()
    } catch (error) {
      const codes: number[] = [exitCodes.usage, exitCodes.unreachable]
      if (!(error instanceof Failure) || !codes.includes(error.exitCode)) throw error
      const omitted: Section[] = service === 'connect' ? ['connectors'] : ['registry', 'schemas']
      warn(`omitted the ${omitted.at(-1)}; to export them, add --${service}`)
      absent.push(...omitted)
    }
  }
  return absent
}
