/** For `--import`: once a test has failed as the plant in PLANT expects, the file's later tests do not run. Its cleanup does. */
import { afterEach, beforeEach, type TestContext } from 'node:test'
import { isMainThread } from 'node:worker_threads'
import { describeFailure, isExpected, notRun, readExpectations } from './expected-failures.ts'

// A test's own threads and processes inherit the flag.
if (isMainThread && process.argv[1]?.endsWith('.test.ts')) {
  const expectation = readExpectations().get(process.env.PLANT ?? '')
  let isFound = false
  afterEach((context) => {
    const { error } = context as TestContext
    isFound ||= error != null && isExpected(describeFailure(error.cause ?? error), expectation)
  })
  beforeEach(() => {
    if (isFound) throw new Error(notRun)
  })
}
