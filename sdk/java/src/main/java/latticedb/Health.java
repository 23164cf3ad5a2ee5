package latticedb;

import java.io.EOFException;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.NoRouteToHostException;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** Health checks of one node. They have their own connection, so a long query delays none. */
final class Health {
  static final int INTERVAL_MILLIS = 250;
  private static final int SILENCE_MILLIS = 1500;
  private static final long UNSUPPORTED_REST_NANOS = TimeUnit.MINUTES.toNanos(10);
  private static final long NEAR_NANOS = TimeUnit.MILLISECONDS.toNanos(15);
  private static final int DISTANCE_SAMPLES = 8;
  private static final byte[] REQUEST = ByteBuffer.allocate(8).putInt(8).putInt(80890001).array();

  volatile long quickestNanos = Long.MAX_VALUE;
  private volatile int condition;
  private volatile long samples;
  private volatile boolean watched;
  private volatile long restEndNanos = System.nanoTime();

  boolean isWell() {
    return condition == 'W';
  }

  boolean isShedding() {
    return condition == 'S';
  }

  boolean isUnavailable() {
    return condition == 'U';
  }

  boolean isFar(long nearestNanos) {
    return samples >= DISTANCE_SAMPLES && quickestNanos - nearestNanos > NEAR_NANOS;
  }

  /** Starts the checks, unless they run. They end when the callback after one returns false. */
  void watch(String address, BooleanSupplier goesOn) {
    if (watched || System.nanoTime() - restEndNanos < 0) {
      return;
    }
    watched = true;
    Thread.ofPlatform()
        .daemon()
        .name("latticedb health " + address)
        .start(() -> run(address, goesOn));
  }

  private void run(String address, BooleanSupplier goesOn) {
    String host = address.substring(0, address.lastIndexOf(':'));
    int port = Integer.parseInt(address.substring(host.length() + 1));
    do {
      try (Socket channel = new Socket()) {
        channel.connect(new InetSocketAddress(host, port), SILENCE_MILLIS);
        channel.setSoTimeout(SILENCE_MILLIS);
        boolean isDue = true;
        while (isDue) {
          isDue = check(channel) && pauseIf(goesOn);
        }
        break;
      } catch (SocketTimeoutException | NoRouteToHostException _) {
        condition = 'U';
      } catch (IOException _) {
        // A node that drains still serves its sessions.
        condition = 0;
      }
    } while (pauseIf(goesOn));
    watched = false;
  }

  private static boolean pauseIf(BooleanSupplier goesOn) {
    if (!goesOn.getAsBoolean()) {
      return false;
    }
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(INTERVAL_MILLIS));
    return true;
  }

  /** Returns false for a server without health checks. */
  private boolean check(Socket channel) throws IOException {
    final long start = System.nanoTime();
    channel.getOutputStream().write(REQUEST);
    condition = channel.getInputStream().read();
    if (condition < 0) {
      throw new EOFException();
    }
    if (!isWell() && !isShedding() && !isUnavailable()) {
      restEndNanos = start + UNSUPPORTED_REST_NANOS;
      return false;
    }
    quickestNanos = Math.min(quickestNanos, System.nanoTime() - start);
    samples++;
    return true;
  }
}
