package dev.safefile.client;

import io.grpc.Channel;
import io.grpc.EquivalentAddressGroup;

/**
 * One connection. Behind a balancer, two connections to the same address may lead to different replicas.
 *
 * @param channel makes calls on this connection alone, without interceptors
 */
record Peer(EquivalentAddressGroup address, Channel channel) {}
