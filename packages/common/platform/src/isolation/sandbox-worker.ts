/** The child process of a `Sandbox`. It exits when its parent disconnects. */
export const workerPath = import.meta.filename

export interface TaskRequest {
  readonly name: string
  readonly input: unknown
}

export interface TaskResponse {
  readonly value?: unknown
  readonly error?: Pick<Error, 'name' | 'message'>
}

async function handle({ name, input }: TaskRequest): Promise<TaskResponse> {
  try {
    const { tasks } = await import(process.argv[2] as string)
    return { value: await tasks[name](input) }
  } catch (error) {
    // Structured cloning drops the name of a custom error.
    const { name, message } = error as Error
    return { error: { name, message } }
  }
}

if (process.argv[1] === workerPath) {
  process.on('message', (request: TaskRequest) => {
    void handle(request).then((response) => process.send?.(response))
  })
}
