/** OpenSSH, serving one directory over SFTP to the user that runs it. */
import { mkdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { debianLibraries, fromDebian } from './install.ts'
import { greets, host, Server } from './server.ts'

export async function startOpenSsh() {
  const prefix = await fromDebian('openssh-server', 'openssh-client', 'libwrap0')
  const env = { LD_LIBRARY_PATH: debianLibraries(prefix) }
  // As root, sshd would need a system account and directory for privilege separation.
  return Server.create('openssh', { env, unprivileged: true }, async (server) => {
    const path = (name: string) => join(server.directory, name)
    const port = await server.reservePort()
    await mkdir(path('files'))
    for (const name of ['host-key', 'user-key'])
      await server.run([`${prefix}/usr/bin/ssh-keygen`, '-qt', 'ed25519', '-N', '', '-f', name])
    const options = [
      `ListenAddress=${host}:${port}`,
      `HostKey=${path('host-key')}`,
      `AuthorizedKeysFile=${path('user-key.pub')}`,
      `Subsystem=sftp internal-sftp -d ${path('files')}`,
      'StrictModes=no',
      'PidFile=none',
    ].map((option) => `-o${option}`)
    await server.launch({
      commands: [[`${prefix}/usr/sbin/sshd`, '-De', '-f', '/dev/null', ...options]],
      isReady: () => greets(port),
    })
    return {
      port,
      privateKey: await readFile(path('user-key'), 'utf8'),
      hostKey: (await readFile(path('host-key.pub'), 'utf8')).trim(),
      root: path('files'),
    }
  })
}
