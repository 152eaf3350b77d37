import { defineSink, ignoredKeys } from '@naru/connect-api'
import { systemRandom } from '@naru/platform'
import { StorageTask, storageKeys, storageOptions, validateStorageConfig } from '@naru/storage-sink'
import { HdfsStore } from './hdfs-store.ts'
import { WebHdfs } from './web-hdfs.ts'

export const hdfsSink = defineSink({
  name: 'HdfsSink',
  aliases: [
    'io.confluent.connect.hdfs.HdfsSinkConnector',
    'io.confluent.connect.hdfs3.Hdfs3SinkConnector',
  ],
  keys: {
    'hdfs.url': {
      type: 'list',
      aliases: ['store.url'],
      documentation: 'The HTTP address of each NameNode or of HttpFS, with an optional directory.',
    },
    'hdfs.user': { type: 'string', default: '', documentation: 'The user, without Kerberos.' },
    'hdfs.delegation.token': {
      type: 'password',
      default: '',
      documentation: 'A URL-safe delegation token, for a cluster with Kerberos.',
    },
    ...ignoredKeys('WebHDFS needs no Hadoop client.', 'hadoop.conf.dir', 'hadoop.home'),
    ...ignoredKeys('The commit log is beside the files.', 'logs.dir'),
    ...storageKeys,
  },
  storesOffsets: true,
  validate(config) {
    const urls = config['hdfs.url']
    const problems = validateStorageConfig(config)
    if (urls.length === 0 || urls.some((url) => httpUrlOf(url) === null)) {
      const expected = 'WebHDFS addresses such as webhdfs://namenode:9870, not RPC addresses'
      problems.push({ key: 'hdfs.url', message: `hdfs.url must list ${expected}, got '${urls}'` })
    }
    return problems
  },
  async start(context) {
    const { config, clock, signal } = context
    const delegation = config['hdfs.delegation.token']
    const user = config['hdfs.user']
    const hdfs = new WebHdfs({
      urls: config['hdfs.url'].map((url) => httpUrlOf(url) as URL),
      authentication: delegation ? { delegation } : { ...(user && { 'user.name': user }) },
      signal,
    })
    const options = storageOptions(config, clock, { namesLastOffset: true })
    return new StorageTask({ ...options, store: new HdfsStore(hdfs, systemRandom) }, context)
  },
})

function httpUrlOf(text: string): URL | null {
  const url = text.replace(/^webhdfs:/, 'http:').replace(/^swebhdfs:/, 'https:')
  return /^https?:/.test(url) ? URL.parse(url) : null
}
