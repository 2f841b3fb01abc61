// Orders and their invoices, on GORM.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"

	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

// An Item is one line of an order.
type Item struct {
	OrderID string `gorm:"primaryKey"`
	Product string `gorm:"primaryKey"`
	Cents   int
}

// An Invoice charges for all items of an order.
type Invoice struct {
	OrderID string `gorm:"primaryKey"`
	Cents   int
}

func main() {
	source := "user=postgres sslmode=disable connect_timeout=5 host=" + os.Getenv("DB_HOST")
	db, err := gorm.Open(postgres.Open(source), &gorm.Config{})
	if err != nil {
		log.Fatal(err)
	}
	if err := db.AutoMigrate(&Item{}, &Invoice{}); err != nil {
		log.Fatal(err)
	}

	http.HandleFunc("POST /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		id := r.PathValue("id")
		items := []Item{{id, "book", 1200}, {id, "lamp", 3000}, {id, "pencil", 100}}
		if err := db.WithContext(r.Context()).Create(&items).Error; err != nil {
			unavailable(w, err)
		}
	})

	http.HandleFunc("POST /orders/{id}/invoice", func(w http.ResponseWriter, r *http.Request) {
		invoice := Invoice{OrderID: r.PathValue("id")}

		var items []Item
		if err := db.WithContext(r.Context()).Find(&items, "order_id = ?", invoice.OrderID).Error; err != nil {
			unavailable(w, err)
			return
		}
		if len(items) == 0 {
			http.NotFound(w, r)
			return
		}

		for _, item := range items {
			invoice.Cents += item.Cents
		}
		if err := db.WithContext(r.Context()).Create(&invoice).Error; err != nil {
			unavailable(w, err)
			return
		}
		fmt.Fprintln(w, invoice.Cents)
	})

	log.Fatal(http.ListenAndServe(":8080", nil))
}

func unavailable(w http.ResponseWriter, err error) {
	log.Print("error: ", err)
	http.Error(w, err.Error(), http.StatusServiceUnavailable)
}
