import { useState } from 'preact/hooks'
import { type SampleTraffic, sampleGroup, sampleTopic } from '../../src/api-types.ts'
import { formatCount } from '../lib/format.ts'
import { mutate, useQuery } from '../lib/query.ts'
import { Button } from './controls.tsx'
import { Notice, State } from './status.tsx'

/** Renders nothing unless the server offers sample traffic to this user. */
export function SampleTrafficControl() {
  const { data } = useQuery<SampleTraffic>('/sample-traffic')
  const [isPending, setPending] = useState(false)
  const [rejection, setRejection] = useState('')
  if (!data?.isOffered) return null
  const { isRunning, consumed, failure } = data
  const toggle = () => {
    setPending(true)
    setRejection('')
    void mutate(isRunning ? 'DELETE' : 'POST', '/sample-traffic')
      .catch(({ message }: Error) => setRejection(message))
      .finally(() => setPending(false))
  }
  return (
    <>
      <section class="card sample-traffic" aria-label="Sample traffic">
        {isRunning && <State value="running" />}
        {isRunning ? (
          <p>
            {formatCount(consumed)} orders have passed through{' '}
            <a href={`#/topics/${sampleTopic}`}>{sampleTopic}</a> to the group{' '}
            <a href={`#/groups/${sampleGroup}`}>{sampleGroup}</a>.
          </p>
        ) : (
          <p>
            <strong>See the cluster at work.</strong> The console can write orders to {sampleTopic}{' '}
            and read them back, for 30 minutes.
          </p>
        )}
        <Button
          label={isRunning ? 'Stop sample traffic' : 'Start sample traffic'}
          icon={isRunning ? 'stop' : 'play'}
          variant={isRunning ? '' : 'primary'}
          isDisabled={isPending}
          onClick={toggle}
        />
      </section>
      {rejection && <Notice>{rejection}</Notice>}
      {failure && <Notice tone="neutral">The sample traffic has stopped: {failure}</Notice>}
    </>
  )
}
