// Two small proxies: one in front of the dashboard, and one in front of its store.
import { once } from "node:events";
import http from "node:http";
import net from "node:net";

async function listen(server: net.Server): Promise<number> {
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as net.AddressInfo).port;
}

/** Returns a port for a server that cannot choose one itself. */
export async function freePort(): Promise<number> {
    const server = net.createServer();
    const port = await listen(server);
    await once(server.close(), "close");
    return port;
}

/** Forwards the requests below `prefix` without it, like nginx's proxy_pass with a final slash. */
export async function reverseProxy(prefix: string, target: string) {
    const server = http.createServer((request, response) => {
        if (!request.url?.startsWith(prefix)) return response.writeHead(404).end();
        const { method, headers } = request;
        const path = request.url.slice(prefix.length - 1);
        const forwarded = http.request(target, { method, headers, path, agent: false }, (reply) =>
            reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
        );
        request.pipe(forwarded.on("error", () => response.destroy()));
    });
    return { port: await listen(server), close: () => server.close().closeAllConnections() };
}

/** Forwards TCP connections to a store, except between `cut` and `restore`. */
export async function storeProxy(store: URL) {
    const sockets = new Set<net.Socket>();
    let isCut = false;
    const server = net.createServer((client) => {
        if (isCut) return client.destroy();
        const upstream = net.connect(Number(store.port), store.hostname);
        for (const [from, to] of [
            [client, upstream],
            [upstream, client],
        ]) {
            sockets.add(from);
            from.on("error", () => to.destroy()).pipe(to);
        }
    });
    const cut = () => {
        isCut = true;
        for (const socket of sockets) socket.destroy();
    };
    return {
        port: await listen(server),
        cut,
        restore: () => (isCut = false),
        close: () => {
            cut();
            server.close();
        },
    };
}
