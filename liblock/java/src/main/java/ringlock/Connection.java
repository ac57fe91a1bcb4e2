package ringlock;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.SocketChannel;
import java.nio.channels.UnsupportedAddressTypeException;
import javax.net.ssl.SSLContext;

/** A socket to one server, which carries one exchange at a time. */
final class Connection {
  // A server closes an idle connection after a minute.
  private static final long IDLE_MILLIS = 50_000;

  final Server server;

  private final EventLoop loop;
  private final Transport transport;
  private final SSLContext context;
  private final EventLoop.Timer idle;
  private SocketChannel socket;
  private SelectionKey key;
  private TlsChannel tls;
  private ByteBuffer output;
  private Exchange exchange; // It is null while the connection is idle.

  /** The context is null for plain HTTP. */
  Connection(EventLoop loop, Transport transport, Server server, SSLContext context) {
    this.loop = loop;
    this.transport = transport;
    this.server = server;
    this.context = context;
    idle = loop.timer();
  }

  boolean isNew() {
    return socket == null;
  }

  /** Sends the request, and passes the response to the exchange. It connects first if necessary. */
  void send(Exchange sender, ByteBuffer request) {
    idle.cancel();
    exchange = sender;
    output = request;
    advance();
  }

  /** The exchange has received its whole response. */
  void finish() {
    exchange = null;
    if (!output.hasRemaining() && transport.keep(this)) {
      idle.set(IDLE_MILLIS, this::close);
    } else {
      close();
    }
  }

  void close() {
    exchange = null;
    idle.cancel();
    try {
      if (socket != null) {
        socket.close();
      }
    } catch (IOException e) {
      // The descriptor is closed in any case.
    }
    transport.forget(this);
  }

  private void connect() throws IOException {
    socket = SocketChannel.open();
    socket.configureBlocking(false);
    socket.setOption(StandardSocketOptions.TCP_NODELAY, true);
    key = loop.register(socket, this::advance);
    if (context != null) {
      tls = new TlsChannel(loop, socket, context, server.site, this::advance);
    }
    socket.connect(new InetSocketAddress(server.address, server.site.port));
  }

  private void advance() {
    if (socket != null && !socket.isOpen()) {
      return;
    }
    try {
      if (socket == null) {
        connect();
      }
      if (!socket.finishConnect()) {
        key.interestOps(SelectionKey.OP_CONNECT);
      } else if (tls == null
          ? transfer()
          : tls.transfer(output, transport.scratch, this::receive)) {
        awaitSocket();
      } else if (exchange != null) {
        exchange.onDisconnected();
      } else {
        close();
      }
    } catch (IOException | UnsupportedAddressTypeException e) {
      Exchange failed = exchange;
      close();
      if (failed != null) {
        failed.onError(e);
      }
    }
  }

  /** Returns false if the server has closed the connection. */
  private boolean transfer() throws IOException {
    if (output.hasRemaining()) {
      socket.write(output);
    }
    ByteBuffer bytes = transport.scratch.clear();
    int count = socket.read(bytes);
    if (count > 0) {
      receive(bytes.flip());
    }
    return count >= 0;
  }

  private void awaitSocket() {
    if (socket.isOpen()) {
      int plain = SelectionKey.OP_READ | (output.hasRemaining() ? SelectionKey.OP_WRITE : 0);
      key.interestOps(tls == null ? plain : tls.interest());
    }
  }

  // Bytes after the end of a response would be mistaken for the next one.
  private void receive(ByteBuffer bytes) {
    if (exchange != null) {
      exchange.onBytes(bytes);
    }
    if (exchange == null && bytes.hasRemaining()) {
      close();
    }
  }
}
