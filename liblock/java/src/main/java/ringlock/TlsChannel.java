package ringlock;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.util.List;
import java.util.function.Consumer;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLParameters;

/** Runs the JDK's TLS on a socket that does not block. It verifies the name in the site's URL. */
final class TlsChannel {
  private final EventLoop loop;
  private final SocketChannel socket;
  private final SSLEngine engine;
  private final Runnable resume;
  private final ByteBuffer incoming; // It is ready to be filled.
  private final ByteBuffer outgoing; // It is ready to be drained.
  private boolean computing;

  /** After a step that ran in another thread, the last argument has to call transfer again. */
  TlsChannel(EventLoop loop, SocketChannel socket, SSLContext context, Site site, Runnable resume)
      throws SSLException {
    this.loop = loop;
    this.socket = socket;
    this.resume = resume;
    try {
      engine = context.createSSLEngine(site.host, site.port);
      engine.setUseClientMode(true);
      SSLParameters parameters = engine.getSSLParameters();
      parameters.setEndpointIdentificationAlgorithm("HTTPS");
      if (site.isName) {
        parameters.setServerNames(List.of(new SNIHostName(site.host)));
      }
      engine.setSSLParameters(parameters);
      engine.beginHandshake();
    } catch (RuntimeException e) {
      throw new SSLException(e);
    }
    incoming = ByteBuffer.allocate(engine.getSession().getPacketBufferSize());
    outgoing = ByteBuffer.allocate(incoming.capacity()).flip();
  }

  /** Returns the operations of a selection key for which the channel waits. */
  int interest() {
    int writing = outgoing.hasRemaining() ? SelectionKey.OP_WRITE : 0;
    return computing ? 0 : SelectionKey.OP_READ | writing;
  }

  /** Moves what bytes it can. It returns false if the server has closed the connection. */
  boolean transfer(ByteBuffer output, ByteBuffer scratch, Consumer<ByteBuffer> receiver)
      throws IOException {
    // The selector reports further input, so one read gives the other connections their turn.
    for (boolean hasRead = false; !computing && socket.isOpen(); ) {
      if (outgoing.hasRemaining()) {
        socket.write(outgoing);
      }
      HandshakeStatus status = engine.getHandshakeStatus();
      boolean sends = status == HandshakeStatus.NOT_HANDSHAKING && output.hasRemaining();
      if (status == HandshakeStatus.NEED_TASK) {
        compute();
      } else if ((sends || status == HandshakeStatus.NEED_WRAP) && !outgoing.hasRemaining()) {
        if (step(true, output, outgoing).getStatus() == SSLEngineResult.Status.CLOSED) {
          return false;
        }
      } else {
        SSLEngineResult result = step(false, incoming.flip(), scratch);
        incoming.compact();
        receiver.accept(scratch);
        if (result.getStatus() == SSLEngineResult.Status.CLOSED) {
          return false;
        }
        if (result.bytesConsumed() == 0) {
          if (!incoming.hasRemaining()) {
            throw new SSLException("a TLS record is too long");
          }
          int count = hasRead || !socket.isOpen() ? 0 : socket.read(incoming);
          if (count <= 0) {
            return count == 0;
          }
          hasRead = true;
        }
      }
    }
    return true;
  }

  // The engine passes on what the application's trust manager or key manager has thrown.
  private SSLEngineResult step(boolean encrypts, ByteBuffer from, ByteBuffer to)
      throws SSLException {
    try {
      SSLEngineResult result =
          encrypts ? engine.wrap(from, to.clear()) : engine.unwrap(from, to.clear());
      to.flip();
      if (result.getStatus() == SSLEngineResult.Status.BUFFER_OVERFLOW) {
        throw new SSLException("a TLS record is too long");
      }
      return result;
    } catch (RuntimeException e) {
      throw new SSLException(e);
    }
  }

  // These steps are slow and can block, so they run in the event loop only for lack of a thread.
  private void compute() {
    computing = Threads.tryStart(this::computeInWorker);
    if (!computing) {
      runTasks();
    }
  }

  private void computeInWorker() {
    try {
      runTasks();
      loop.execute(() -> {
        computing = false;
        resume.run();
      });
    } catch (RuntimeException | OutOfMemoryError e) {
      // The exchange times out.
    }
  }

  private void runTasks() {
    for (Runnable task = engine.getDelegatedTask();
        task != null;
        task = engine.getDelegatedTask()) {
      task.run();
    }
  }
}
