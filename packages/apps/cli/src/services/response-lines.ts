/** Yields the non-empty lines of a response as they arrive. */
export async function* linesOf({ body }: Response): AsyncGenerator<string[]> {
  let partial = ''
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const lines = (partial + chunk).split('\n')
    partial = lines.pop() as string
    yield lines.filter(Boolean)
  }
  if (partial !== '') yield [partial]
}
