import { resolveUserPath } from '@naru/cli-kit'
import { clientCommands, ensureSecurityFiles, securityFiles } from '@naru/launcher'

export async function init(
  path: string,
  { host, compose }: { readonly host?: string[]; readonly compose?: boolean },
): Promise<void> {
  const directory = resolveUserPath(path)
  await ensureSecurityFiles(directory, host)
  const { naru, kcat, java } = clientCommands(compose ? 'security' : directory, 'localhost:9092')
  const first = compose
    ? 'Copy    docker compose cp broker-1:/security .'
    : `Broker  naru start -c ${securityFiles(directory).server} --set listeners=SASL_SSL://localhost:9092`
  console.log([first, `naru    ${naru}`, `kcat    ${kcat}`, `Java    ${java}`].join('\n'))
}
