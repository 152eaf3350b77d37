/** vsftpd, serving one directory over FTP and explicit FTPS, without system accounts. */
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { debianLibraries, fromDebian } from './install.ts'
import { greets, host, Server } from './server.ts'

const password = 'naru-ftp-secret'

export async function startVsftpd() {
  const prefix = await fromDebian('vsftpd', 'libwrap0')
  const env = { LD_LIBRARY_PATH: debianLibraries(prefix) }
  return Server.create('vsftpd', { env }, async (server) => {
    const path = (name: string) => join(server.directory, name)
    const port = await server.reservePort()
    await mkdir(path('files'))
    await writeFile(path('passwords'), `${password}\n`)
    await server.run([
      ...'openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=vsftpd'.split(' '),
      ...`-addext subjectAltName=IP:${host} -keyout key.pem -out certificate.pem`.split(' '),
    ])
    const settings = Object.entries({
      listen: 'YES',
      listen_address: host,
      listen_port: port,
      run_as_launching_user: 'YES',
      seccomp_sandbox: 'NO',
      isolate: 'NO',
      isolate_network: 'NO',
      anonymous_enable: 'YES',
      ftp_username: server.user,
      anon_root: path('files'),
      secure_email_list_enable: 'YES',
      email_password_file: path('passwords'),
      delay_failed_login: 0,
      write_enable: 'YES',
      anon_other_write_enable: 'YES',
      anon_mkdir_write_enable: 'YES',
      ssl_enable: 'YES',
      allow_anon_ssl: 'YES',
      rsa_cert_file: path('certificate.pem'),
      rsa_private_key_file: path('key.pem'),
    })
    await writeFile(path('vsftpd.conf'), settings.map((pair) => `${pair.join('=')}\n`).join(''))
    await server.launch({
      commands: [[`${prefix}/usr/sbin/vsftpd`, path('vsftpd.conf')]],
      isReady: () => greets(port),
    })
    const certificate = path('certificate.pem')
    return { port, username: 'anonymous', password, certificate, root: path('files') }
  })
}
