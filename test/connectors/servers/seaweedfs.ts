/** SeaweedFS, an object store with the S3 API. */
import { fromConda } from './install.ts'
import { host, responds, Server } from './server.ts'

const credentials = { accessKeyId: 'naru', secretAccessKey: 'naru-s3-secret' }

export async function startSeaweedFs() {
  const prefix = await fromConda('seaweedfs=4.18')
  const env = {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  }
  return Server.create('seaweedfs', { env }, async (server) => {
    const command = [
      `${prefix}/bin/weed`,
      'server',
      `-dir=${server.directory}`,
      `-ip=${host}`,
      '-master.peers=none',
      '-master.telemetry=false',
      '-master.electionTimeout=500ms',
      '-master.heartbeatInterval=100ms',
      '-volume.max=200',
      '-s3',
      '-s3.port.iceberg=0',
      '-filer.localSocket=filer.sock',
      '-s3.localSocket=s3.sock',
    ]
    const urls: Record<string, string> = {}
    for (const role of ['master', 'volume', 'filer', 's3']) {
      const port = await server.reservePort()
      const grpcPort = await server.reservePort()
      command.push(`-${role}.port=${port}`, `-${role}.port.grpc=${grpcPort}`)
      server.deleteOnDisposal(`/tmp/seaweedfs-${role}-grpc-${grpcPort}.sock`)
      urls[role] = `http://${host}:${port}`
    }
    await server.launch({
      commands: [command],
      isReady: async () =>
        (await responds(`${urls['s3']}/status`)) &&
        (await responds(`${urls['master']}/dir/assign`, /"fid"/)),
    })
    return { url: urls['s3'] as string, credentials }
  })
}
