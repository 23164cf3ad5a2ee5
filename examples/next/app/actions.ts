'use server'
import { eq } from 'drizzle-orm'
import { cookies, headers } from 'next/headers'
import { redirect } from 'next/navigation'
import { z } from 'zod'
import { endLogin, startLogin, type User, userOf } from '@/lib/auth'
import { asUser } from '@/lib/db'
import { live } from '@/lib/live'
import { list, todo } from '@/lib/schema'

const field = (form: FormData, name: string): string => z.string().min(1).max(200).parse(form.get(name))
const requireUser = async (): Promise<User> => (await userOf(await headers())) ?? redirect('/')

export async function signIn(form: FormData): Promise<void> {
  const token = await startLogin(field(form, 'name'), field(form, 'password'))
  if (token === undefined) redirect('/?refused=1')
  const [jar, origin] = [await cookies(), (await headers()).get('origin')]
  jar.set('login', token, { httpOnly: true, sameSite: 'lax', secure: origin?.startsWith('https:') })
  redirect('/')
}

export async function signOut(): Promise<void> {
  const user = await userOf(await headers())
  await endLogin(await headers())
  if (user !== undefined) live.disconnect(user.id)
  const jar = await cookies()
  jar.delete('login')
}

export async function addTodo(form: FormData): Promise<void> {
  const [name, title] = [field(form, 'list'), field(form, 'title')]
  await asUser(await requireUser(), async (tx) => {
    await tx.insert(list).values({ name }).onConflictDoNothing()
    const [{ id: listId }] = await tx.select().from(list).where(eq(list.name, name))
    await tx.insert(todo).values({ listId, title })
  })
}

export async function setDone(id: number, done: boolean): Promise<void> {
  await asUser(await requireUser(), (tx) =>
    tx
      .update(todo)
      .set({ done: done === true })
      .where(eq(todo.id, Number(id))),
  )
}
