'use server'
import { cookies, headers } from 'next/headers'
import { redirect } from 'next/navigation'
import { z } from 'zod'
import { endLogin, startLogin, userOf } from '@/lib/auth'
import { live } from '@/lib/live'

const field = (form: FormData, name: string): string => z.string().min(1).max(200).parse(form.get(name))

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
