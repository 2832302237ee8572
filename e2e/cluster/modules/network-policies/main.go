// Command network-policies judges the first packet of each connection that a node forwards, by the cluster's NetworkPolicies.
// It is the controller of kube-network-policies, whose own command runs only in a pod. Usage: network-policies KUBECONFIG QUEUE
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"time"

	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/kube-network-policies/pkg/networkpolicy"
)

// The controller would write rules of nftables for the pods of its node, which few kernels can queue from.
// A rule of iptables fills the queue instead, so it is given a node that has no pods.
const noNode = "none"

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("Usage: network-policies KUBECONFIG QUEUE")
	}
	config := must(clientcmd.BuildConfigFromFlags("", os.Args[1]))
	config.ContentType = "application/vnd.kubernetes.protobuf"
	client := must(kubernetes.NewForConfig(config))
	all := informers.NewSharedInformerFactory(client, 0)
	controller := must(networkpolicy.NewController(client,
		all.Networking().V1().NetworkPolicies(), all.Core().V1().Namespaces(), all.Core().V1().Pods(), nil, nil, nil, nil,
		networkpolicy.Config{NodeName: noNode, QueueID: must(strconv.Atoi(os.Args[2]))}))
	all.Start(nil)
	// A kernel without queues has no such rule either: the cluster runs there too, without policies.
	log.Print("NetworkPolicies are not enforced: ", controller.Run(context.Background()))
	for {
		time.Sleep(time.Hour)
	}
}
